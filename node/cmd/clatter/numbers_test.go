package main

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/configtable"
)

func TestIntegerFlagsAreDecimal(t *testing.T) {
	t.Parallel()
	cmd, _, err := new(app).rootCommand().Find([]string{"agent"})
	require.NoError(t, err)
	value := cmd.Flags().Lookup("api-max-requests").Value
	expect := func(text string) string { // the flags of node.Config are parsed later, by their table
		var cfg node.Config
		if _, faults := configtable.Read(&cfg, map[string][]string{"expect": {text}}); faults != nil {
			return faults[0].Reason()
		}
		return strconv.Itoa(cfg.Expect)
	}
	for text, want := range map[string]string{"010": "10", "08": "8", "-0_11": "-11", "00": "0", "0": "0", "100": "100", "0x10": "16"} {
		require.NoError(t, value.Set(text))
		require.Equal(t, want, value.String(), text)
		require.Equal(t, want, expect(text))
	}
	require.Error(t, value.Set("1.000"))
	require.Contains(t, expect("1.000"), "use a whole number")
	require.Contains(t, shell{}.fails(t, exitUsage, "limits", "set", "keys", "2B"), "size in bytes")
}

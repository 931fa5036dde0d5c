package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIntegerFlagsAreDecimal(t *testing.T) {
	t.Parallel()
	cmd, _, err := new(app).rootCommand().Find([]string{"agent"})
	require.NoError(t, err)
	value := cmd.Flags().Lookup("expect").Value
	for text, want := range map[string]string{"010": "10", "08": "8", "-0_11": "-11", "00": "0", "0": "0", "100": "100", "0x10": "16"} {
		require.NoError(t, value.Set(text))
		require.Equal(t, want, value.String(), text)
	}
	require.Error(t, value.Set("1.000"))
	require.Contains(t, shell{}.fails(t, exitUsage, "limits", "set", "keys", "2B"), "size in bytes")
}

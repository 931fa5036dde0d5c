package node

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/configtable"
)

func TestTheDefaultsOfTheSettingsAreThoseOfTheZeroConfig(t *testing.T) {
	var flags Config
	require.NoError(t, configtable.SetDefaults(&flags))
	flags.Listen = ""       // an agent needs a port that others know
	flags.FinalizeAfter = 0 // package consensus fills it in
	require.Equal(t, Config{}.withDefaults(), flags.withDefaults())

	lan, wan := Config{}.withDefaults().SessionTTL, Config{Pace: WAN}.withDefaults().SessionTTL
	manual, err := os.ReadFile("../docs/reference/settings.md")
	require.NoError(t, err)
	require.Contains(t, string(manual), fmt.Sprintf("`CLATTER_SESSION_TTL` | `%v`; `%v` at WAN pace |", lan, wan))
}

package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam"
)

func TestForgetfulTTLAppliesWhereCallersFindTheNextProcess(t *testing.T) {
	const fixed = "127.0.0.1:7946"
	for name, tc := range map[string]struct {
		cfg  Config
		want time.Duration
	}{
		"zero Config":   {Config{}, 0},
		"fixed port":    {Config{Listen: fixed}, 5 * time.Second},
		"InMemory":      {Config{InMemory: true}, 5 * time.Second},
		"WAN pace":      {Config{Listen: fixed, Pace: WAN}, 15 * time.Second},
		"directory":     {Config{Listen: fixed, Dir: "data"}, 0},
		"several nodes": {Config{Listen: fixed, Join: []string{fixed}, Expect: 3}, 0},
	} {
		cfg := tc.cfg.withDefaults()
		require.Equal(t, tc.want, cfg.forgetfulTTL(seam.Env{}), name)
	}
}

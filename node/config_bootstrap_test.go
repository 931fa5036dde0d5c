package node

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/backup"
)

func TestOnlySafeSettingsBootstrap(t *testing.T) {
	seeds, store := []string{"10.0.0.1:7946", "10.0.0.2:7946"}, BackupConfig{Store: backup.Dir("/store")}
	for name, c := range map[string]struct {
		cfg     Config
		refusal string
	}{
		"the first program":            {cfg: Config{Listen: "127.0.0.1:0"}},
		"three processes on loopback":  {cfg: Config{Listen: "127.0.0.1:1", Join: []string{"127.0.0.1:2"}, Expect: 3}},
		"production":                   {cfg: Config{Dir: "d", Join: seeds, Expect: 3}},
		"one machine":                  {cfg: Config{Dir: "d", Expect: 1}},
		"without disks":                {cfg: Config{InMemory: true, Join: seeds, Expect: 3}},
		"a worker":                     {cfg: Config{Join: seeds}},
		"a worker with all settings":   {cfg: Config{Join: seeds, Expect: 3, Backups: store, NonVoter: true}},
		"alone on purpose":             {cfg: Config{FoundAlone: true}},
		"no Join":                      {Config{Dir: "d"}, "a cluster of its own"},
		"no Dir":                       {Config{Join: seeds, Expect: 3}, "CLATTER_IN_MEMORY"},
		"no Dir beside silent seeds":   {Config{Join: seeds, Expect: 3, FoundAlone: true}, "CLATTER_IN_MEMORY"},
		"a store and no Dir":           {Config{Join: seeds, Backups: store}, "CLATTER_IN_MEMORY"},
		"one machine that forgets all": {Config{InMemory: true, Expect: 1}, "forgets its cluster"},
	} {
		c.cfg.Listen = cmp.Or(c.cfg.Listen, "10.0.0.1:7946")
		cfg := c.cfg.withDefaults()
		if err := cfg.checkFounding(); c.refusal == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.refusal, name)
		}
	}
}

func TestInMemoryIsStrictUnlessTheListIsComplete(t *testing.T) {
	cfg := Config{InMemory: true, Backups: BackupConfig{Store: backup.Dir("/store")}}
	require.True(t, cfg.withDefaults().Backups.Strict)
	cfg.JoinComplete = true
	require.False(t, cfg.withDefaults().Backups.Strict)

	cfg = Config{InMemory: true, Dir: "d"}.withDefaults()
	require.ErrorContains(t, cfg.check(), "use one of them")
}

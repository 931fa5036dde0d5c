package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

func TestOnlyAChangeRefusesTwoValuesOfAFilter(t *testing.T) {
	parse := func(line string) error {
		a := &app{stdout: io.Discard, stderr: io.Discard}
		cmd, args, err := a.rootCommand().Find(strings.Fields(line))
		require.NoError(t, err)
		if err := cmd.ParseFlags(args); err != nil {
			return flagError(cmd, err)
		}
		return nil
	}

	var refused []string
	for _, verb := range []string{"run-now", "cancel", "redrive", "purge"} {
		for _, flag := range []string{"error", "payload", "key", "order-key", "group"} {
			refused = append(refused, "tasks "+verb+" --"+flag+"=1 --"+flag+"=2")
		}
		refused = append(refused, "tasks "+verb+" --older-than=7d --older-than=1h")
	}
	for _, line := range refused {
		require.ErrorContains(t, parse(line), "give it once", line)
	}

	for _, line := range []string{
		"tasks purge --error=a --error=a", "tasks purge --older-than=1d --older-than=24h",
		"tasks purge --state=dead --state=done", "tasks cancel --reason=a --reason=b --timeout=1s --timeout=2s",
		"tasks list --error=a --error=b", "tasks errors --key=a --key=b",

		// These are no conditions that could add up, so a second value overrides a script's default.
		"tasks purge --limit=1000 --limit=5", "tasks cancel --all --all=false", "tasks redrive --expired=false --expired",
		"sagas redrive --all=false --all", "kv put --if-rev=1 --if-rev=2", "kv put --if-absent --if-absent=false",
		"kv delete --if-rev=1 --if-rev=2", "kv delete --prefix=false --prefix", "locks revoke --semaphore --semaphore=false",
	} {
		assert.NoError(t, parse(line), line)
	}
}

func TestAQuestionNamesEveryFilter(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		id := m.attempt("a", dies("refused"), workqueue.OrderKey("o"), workqueue.FairKey("k"))
		time.Sleep(time.Minute)

		purge := []string{"tasks", "purge", "mail", "--key=k", "--order-key=o", "--older-than=30s", "--limit=5"}
		for _, more := range []string{"--state=dead", "--error=ref", id} {
			require.Contains(p, m.exits(exitUsage, append(purge, more)...).stderr, `key "k"; order key "o"; older than 30s; limit 5)`)
		}

		m.exits(exitUsage, "tasks", "purge", "mail", "--error=other", "--error=ref", "-y")
		require.Equal(p, []string{id}, m.kept("dead"))
	})
}

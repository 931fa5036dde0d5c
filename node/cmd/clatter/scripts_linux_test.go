package main

import (
	"encoding/json"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

// A schedule's expression has a varying number of words, so scripts read the state as the last field.
func TestOnlyATerminalGetsAColumnAfterTheStateOfASchedule(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		payload := func(time.Time) string { return "digest" }
		require.NoError(p, m.queue.Cron(p.Context(), "digest", workqueue.Every(time.Minute/2), payload, workqueue.RunOnce))
		m.finish(dies("no template"))
		require.NoError(p, m.queue.PauseCron(p.Context(), "digest"))

		for _, args := range [][]string{{"schedules", "list"}, {"queues", "show", "mail"}} {
			require.Regexp(p, `NEXT TICK +STATE\n.* paused\n$`, m.exits(exitOK, args...).stdout)

			master, tty := openTerminal(p.T)
			require.Equal(p, exitOK, m.runOn(p.Context(), nil, tty, io.Discard, args...))
			require.NoError(p, tty.Close())
			shown, _ := io.ReadAll(master) // it ends with an error once the terminal is closed
			require.Regexp(p, `STATE.*LAST OUTCOME.*\n.*paused.*dead`, string(shown))
		}
	})
}

func TestASearchByKeyPrintsNothingBesideItsJSON(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		m.attempt("a", nil, workqueue.OrderKey("order/4711"))

		r := m.exits(exitOK, "tasks", "list", "mail", "--key=order/4711", "-o=json")
		require.True(p, json.Valid([]byte(r.stdout+r.stderr)), "%s%s", r.stdout, r.stderr)
	})
}

func TestARedriveInTheQueueOfASagaIsRefused(t *testing.T) {
	onPlatform(t, func(p *platform) {
		const queue = "clatter.saga/orders"
		m := newMailRig(p)
		m.exits(exitOK, "tasks", "submit", "--create", queue, "1")

		require.Contains(p, m.exits(exitUsage, "tasks", "redrive", queue, "--all", "-y").stderr, "clatter sagas redrive")
	})
}

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

func TestAnEmptyOrLongTextIsRefusedBeforeConnecting(t *testing.T) {
	t.Parallel()
	for _, verb := range []string{"list", "errors", "redrive", "cancel", "purge"} {
		for _, flag := range []string{"--error", "--payload"} {
			for text, want := range map[string]string{"": " is empty", strings.Repeat("x", inspect.MaxText+1): " has 257 bytes"} {
				var stderr strings.Builder
				a := &app{stdout: &stderr, stderr: &stderr}
				require.Equal(t, exitUsage, a.run(t.Context(), []string{"tasks", verb, "mail", "--yes", "--addr=", flag, text}))
				require.Contains(t, stderr.String(), flag+want)
			}
		}
	}
}

func TestATaskIsFoundByItsKeyOrTextAfterItHasFinished(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		done := m.attempt("first", nil, workqueue.Unique("order/4711", 0))
		dead := m.attempt("order 4712", dies("smtp: Refused"))
		m.attempt("fair", nil, workqueue.FairKey("tenant"))
		pending := m.submit("order 4711", workqueue.Unique("order/4711", 0), workqueue.Delay(time.Hour))

		require.Equal(p, []string{dead}, m.listed("--error=Refused"))
		require.Empty(p, m.listed("--error=refused"))
		require.Equal(p, []string{dead, pending}, m.listed("--payload=order"))
		require.Equal(p, []string{pending}, m.listed("--payload=order", "--state=scheduled"))
		require.Equal(p, []string{done, pending}, m.listed("--key=order/4711", "--state=all"))
		require.Regexp(p, done+` +done .* order/4711 `, m.exits(exitOK, "tasks", "list", "mail", "--state=all").stdout)
		require.Regexp(p, `Freed unique key +order/4711\n`, m.exits(exitOK, "tasks", "show", "mail", done).stdout)
		m.exits(exitUsage, "tasks", "list", "mail", "--state=all,daed")

		byKey := m.exits(exitOK, "tasks", "list", "mail", "--key=order/4711")
		require.Regexp(p, `^ID .*\n`+pending+` .*\n$`, byKey.stdout)
		require.Contains(p, byKey.stderr, "--state all")
		for _, key := range []string{"tenant", "unused"} {
			require.Empty(p, m.exits(exitOK, "tasks", "list", "mail", "--key", key).stderr)
		}
	})
}

func TestOnlyAllStatesFindASuccessAfterItsWindow(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		done := m.attempt("first", nil, workqueue.Unique("order/4711", time.Minute))
		time.Sleep(2 * time.Minute)

		require.Empty(p, m.listed("--key=order/4711", "--state=done"))
		require.Contains(p, m.exits(exitOK, "tasks", "list", "mail", "--key=order/4711").stderr, "--state all")
		require.Equal(p, []string{done}, m.listed("--key=order/4711", "--state=all"))
	})
}

func TestAChangeByTextTouchesOnlyItsMatches(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		var refused []string
		for range 3 {
			refused = append(refused, m.attempt("to ada", dies("smtp: refused")))
		}
		other := m.attempt("to bob", dies("disk full"))
		retrying := m.attempt("to ada", retries("smtp: refused"))
		waiting := m.attempt("to bob", retries("disk full"))
		question := func(args ...string) string { return m.exits(exitUsage, args...).stderr }

		require.Contains(p, question("tasks", "purge", "mail", "--error=refused", "--payload=ada"),
			`Delete 3 tasks (dead; error contains "refused"; payload contains "ada") of "mail"`)
		require.Contains(p, question("tasks", "redrive", "mail", "--error=refused", "--limit=2"),
			"Redrive the oldest 2 of 3 tasks")
		for _, verb := range []string{"purge", "redrive", "cancel"} {
			none := m.exits(exitOK, "tasks", verb, "mail", "--error=unheard of")
			require.Contains(p, none.stdout, " 0 tasks.")
			require.Contains(p, none.stderr, `No task of "mail" matches`)
		}

		// A named task must match too.
		require.Contains(p, m.exits(exitNotFound, "tasks", "cancel", "mail", waiting, "--error=refused", "-y").stderr,
			waiting+" does not have that --error")
		require.Contains(p, m.exits(exitNotFound, "tasks", "redrive", "mail", other, "--payload=ada").stderr,
			other+" does not match that --payload")
		partly := m.exits(exitNotFound, "tasks", "purge", "mail", refused[0], other, "--error=refused", "-y")
		require.Equal(p, "Purged 1 task.\n", partly.stdout)

		require.Equal(p, "Cancelled 1 task.\n",
			m.exits(exitOK, "tasks", "cancel", "mail", "--payload=ada", "-y").stdout)
		require.Equal(p, "Redrove 1 task.\n",
			m.exits(exitOK, "tasks", "redrive", "mail", "--error=refused", "--limit=1", "-y").stdout)
		require.Equal(p, "Purged 1 task.\n",
			m.exits(exitOK, "tasks", "purge", "mail", "--error=refused", "--limit=5", "-y").stdout)
		require.Equal(p, []string{other}, m.kept("dead"))
		require.Equal(p, []string{refused[1]}, m.kept("ready"))
		require.Equal(p, []string{retrying}, m.kept("cancelled"))
		require.Equal(p, []string{waiting}, m.kept("retry"))
	})
}

func TestARedriveByTextLeavesExpiredTasksOutOfItsCount(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		expired := m.submit("to ada", workqueue.Deadline(time.Now().Add(-time.Hour)))
		m.attempt("to ada", dies("refused"))

		asked := m.exits(exitUsage, "tasks", "redrive", "mail", "--payload=ada").stderr
		require.Contains(p, asked, "Redrive 1 task (")
		require.Contains(p, asked, "leaves out 1 matching task")
		m.exits(exitOK, "tasks", "redrive", "mail", "--payload=ada", "-y")
		require.Equal(p, []string{expired}, m.kept("dead"))
		require.Equal(p, "Redrove 1 task.\n",
			m.exits(exitOK, "tasks", "redrive", "mail", "--payload=ada", "--expired", "-y").stdout)
	})
}

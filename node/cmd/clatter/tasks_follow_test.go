package main

import (
	"encoding/json"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

func TestAFollowerContinuesAtItsCursorAndReportsGaps(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		early := m.background("tasks", "follow", "mail")
		time.Sleep(30 * time.Second) // longer than --timeout
		done := m.attempt("a", nil, workqueue.Unique("order/1", 0))
		late := m.background("tasks", "follow", "mail", "--state=all")
		dead := m.attempt("b", dies("broken\x1b[2J"))

		r := early()
		require.Equal(p, exitOK, r.code)
		require.Equal(p, "Queue \"mail\" does not exist yet. Waiting for it.\n", r.stderr)
		deadLine := `\S+  dead +` + dead + `  \S+  broken\\x1b\[2J\n$`
		require.Regexp(p, `^\S+  done +`+done+`  \S+  key "order/1"\n`+deadLine, r.stdout)
		cursor := strings.Fields(r.stdout)[3]
		r = late()
		require.Regexp(p, "^"+deadLine, r.stdout)
		require.Empty(p, r.stderr)

		m.exits(exitOK, "tasks", "purge", "mail", "--all", "-y")
		last := m.attempt("c", dies("again"))
		require.Regexp(p, `^\S+  gap +-  \S+  missed 1 outcome .*\n\S+  dead +`+last+` .*\n$`,
			m.background("tasks", "follow", "mail", "--from", cursor)().stdout)

		var ends []inspect.End
		r = m.background("tasks", "follow", "mail", "--from=oldest", "--state=dead", "-o=json")()
		for line := range strings.Lines(r.stdout) {
			var e inspect.End
			require.NoError(p, json.Unmarshal([]byte(line), &e))
			require.NotEmpty(p, e.Cursor)
			ends = append(ends, e)
		}
		require.Len(p, ends, 1)
		require.JSONEq(p, `"c"`, string(ends[0].Task.Payload))

		for _, flag := range []string{"--from=", "--from=nonsense", "--state=", "--state=ready", "--from=" + ends[0].Cursor} {
			m.exits(exitUsage, "tasks", "follow", "mail", flag)
		}

		var stderr strings.Builder
		code := m.runOn(p.Context(), nil, closedPipe{}, &stderr, "tasks", "follow", "mail", "--from=oldest")
		require.Equal(p, exitSignal+int(syscall.SIGPIPE), code)
		require.Empty(p, stderr.String())
	})
}

type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) { return 0, syscall.EPIPE }

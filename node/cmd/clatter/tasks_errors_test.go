package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorsAreCountedAndLeadToTheirTasks(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		m.attempt("to eve", nil)
		require.JSONEq(p, `{"tasks": 0, "errors": [], "other": 0}`, m.exits(exitOK, "tasks", "errors", "mail", "-o=json").stdout)

		m.attempt("to bob", dies("it's $HOME\x1b[2J\x00!"))
		m.attempt("to ada", dies("smtp: refused"))
		m.attempt("to ada", retries("smtp: refused"))
		r := m.exits(exitOK, "tasks", "errors", "mail")
		require.Equal(p, `TASKS  ERROR
2      smtp: refused
1      it's $HOME\x1b[2J\x00!

Counted 3 tasks (dead, retry).
`, r.stdout)
		list := "  clatter --addr " + m.pod.cfg.Listen + " tasks list mail --state dead,retry --error "
		require.Equal(p, []string{list + `"smtp: refused"`, list + `$'it\047s $HOME'`, ""}, strings.Split(r.stderr, "\n")[1:])
		require.Len(p, m.listed("--state=dead,retry", "--error=it's $HOME"), 1)

		require.Contains(p, m.exits(exitOK, "tasks", "errors", "mail", "--state=all").stdout, "4 tasks (all), 1 without an error")
		narrow := []string{"tasks", "errors", "mail", "--state=dead", "--payload=ada"}
		require.Contains(p, m.exits(exitOK, narrow...).stderr, "--state dead --payload ada --error")
		require.JSONEq(p, `{"tasks": 1, "errors": [{"err": "smtp: refused", "tasks": 1, "search": "smtp: refused"}], "other": 0}`,
			m.exits(exitOK, append(narrow, "-o=json")...).stdout)
		require.Contains(p, m.exits(exitNotFound, "tasks", "errors", "mial").stderr, `did you mean "mail"?`)
	})
}

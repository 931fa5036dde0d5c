package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/bugtest"
)

// The agent is another process, so it applies the entry that panics in this one.
func TestRecoverSaysWhatItLeavesOutAfterAPanic(t *testing.T) {
	const marker = "makes the machine panic"
	c := newCluster(t, 1)
	c.ok(t, "kv", "put", "fatal", marker)
	c.agents[0].Kill()

	defer bugtest.Inject(marker)()
	var stdout, stderr strings.Builder
	cmd := recoverCommand(&app{stdout: &stdout, stderr: &stderr})
	cmd.SetContext(t.Context())
	require.NoError(t, cmd.RunE(cmd, []string{c.agents[0].dir, filepath.Join(t.TempDir(), "backup")}))
	require.Contains(t, stdout.String(), "saved")
	require.Regexp(t, `(?s)log entry \d+ \(txn\).*leaves out entries \d+ to \d+ \(commands: .*1 txn.*bugtest.init`, stderr.String())
}

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestTheYoungerOfTwoAgentsThatBootstrappedAloneExits(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	dir := t.TempDir()
	seeds := filepath.Join(dir, "seeds")
	require.NoError(t, os.WriteFile(seeds, []byte("# none yet\n"), 0o600))
	sh := shell{}.with("CLATTER_SECRET="+testSecret, "TMPDIR="+dir, "TMP="+dir) // Windows reads TMP
	var agents [2]agentProcess
	for i := range agents { // they even have the same name
		a := &agents[i]
		a.process = sh.start(t, "agent", "-o=json", "--name=n", "--listen=127.0.0.1:0", "--expect=1", "--found-alone", "--join=file://"+seeds)
		a.await(t, "the node is ready")
		require.NoError(t, json.Unmarshal([]byte(a.Stdout.String()), a))
	}
	require.NoError(t, os.WriteFile(seeds, []byte(agents[0].Addr+"\n"+agents[1].Addr+"\n"), 0o600))

	ended := agents[1].wait(t)
	require.Equal(t, exitError, ended.code)
	require.Contains(t, ended.stderr, "the cluster was superseded")
	require.False(t, agents[0].Exited())
	saved, err := filepath.Glob(filepath.Join(dir, "clatter-conflict-*.backup"))
	require.NoError(t, err)
	require.Len(t, saved, 1)
	require.Contains(t, ended.stderr, saved[0])
	sh.ok(t, "backup", "inspect", saved[0])
}

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnAgentCanBeAClient(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.env = append(c.env, "CLATTER_CLIENT_ONLY=true")
	client := c.addAgent(t)
	client.await(t, "the node is ready")
	require.NoDirExists(t, client.dir)
	require.NotContains(t, c.ok(t, "members"), client.Name)
	require.Equal(t, exitOK, client.stop(t).code)
}

func TestAnAgentThatIsAClientRefusesServices(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "services.yaml")
	require.NoError(t, os.WriteFile(file, []byte("services: []\n"), 0o600))
	message := shell{}.fails(t, exitUsage, "agent", "--client-only", "--join", silentAddr(t), "--services-file", file)
	require.Contains(t, message, "--client-only: only a member registers services")
}

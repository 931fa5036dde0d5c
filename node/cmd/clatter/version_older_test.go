package main

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
)

func TestTheCommandIsTooNewForASkippedRelease(t *testing.T) {
	onPlatform(t, func(p *platform) {
		p.buildLevel = version.Oldest - 1
		first := p.ready(p.deploy(1, node.Config{})...)[0]
		require.Contains(p, p.run("version", "--addr", first.Addr()).stderr, "this clatter command is too new for the cluster")
	})
}

// The first steps of an upgrade must work before any node has raised the cluster.
func TestAClusterBelowTheOldestVersionShowsItsVersionAndGivesABackup(t *testing.T) {
	onPlatform(t, func(p *platform) {
		p.buildLevel = version.Oldest
		first := p.ready(p.deploy(1, node.Config{FinalizeAfter: node.FinalizeManually})...)[0]
		held := fmt.Sprintf(`Cluster version\s+%d\n`, version.Oldest-1)
		require.Regexp(p, held, p.ok(first, "version"))
		p.ok(first, "backup", "save", filepath.Join(p.TempDir(), "backup"))
		require.Contains(p, p.run("queues", "list", "--addr", first.Addr()).stderr, "upgrade a node that may vote")
		require.Regexp(p, held, p.ok(first, "version"))
	})
}

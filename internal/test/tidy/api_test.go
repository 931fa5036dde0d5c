package tidy

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/exports"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var update = flag.Bool("update", false, "rewrite testdata/consensus_api.txt")

// Most types of package consensus are aliases, so a new field or method of an internal type can become
// public by accident. This test catches additions; package upgradetest catches removals in all packages.
func TestPackageConsensusExportsOnlyWhatIsListed(t *testing.T) {
	testsize.Medium(t)
	const golden = "testdata/consensus_api.txt"
	tree(t) // reading the sources makes a cached result depend on them
	facts, err := exports.List(".", module+"consensus")
	require.NoError(t, err)
	facts = slices.DeleteFunc(facts, func(fact string) bool { return !strings.HasPrefix(fact, "consensus.") })
	got := strings.Join(facts, "\n") + "\n"
	if *update {
		require.NoError(t, os.WriteFile(golden, []byte(got), 0o644))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	require.Equal(t, string(want), got, "after an intended addition, run go test ./internal/test/tidy -update")
}

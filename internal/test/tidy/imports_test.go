package tidy

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// The two wings of docs/design/architecture.md: what programs call, and what runs the cluster.
const (
	userWing = "consensus/barrier consensus/bft consensus/counter consensus/election consensus/kv consensus/limit consensus/lock consensus/once " +
		"consensus/session consensus/synclock consensus/twophase consensus/internal/hold internal/lease/... " +
		"workqueue workqueue/cron workqueue/internal/... workqueue/outbox workqueue/progress workqueue/saga"
	clusterWing = "consensus/engine consensus/internal/bootstrap consensus/internal/client consensus/internal/config " +
		"consensus/internal/core/... consensus/internal/protocol consensus/internal/voter transport/..."
)

// forbidden lists the directions in which packages must not depend on each other, directly or through
// others. A pattern is a package, or a tree if it ends in "/...". Every other import is allowed.
var forbidden = []struct{ from, to, reason string }{
	{"internal/...", "node/... membership workqueue/... consensus/engine consensus/internal/voter", "shared code lies below its users"},
	{"consensus internal/lease/... internal/outcome/...", "consensus/internal/... consensus/session", "the errors and the sessions lie below the primitives"},
	{userWing, clusterWing + " membership", "only node knows both wings"},
	{"workqueue/shard", "consensus/engine consensus/internal/voter consensus/internal/client", "it uses only the types of membership"},
	{clusterWing + " membership", userWing, "only node knows both wings"},
	{"transport/...", "membership consensus/... workqueue/... node/...", "the transport is usable alone"},
	{"membership", "consensus/... workqueue/... node/...", "membership is usable without Raft"},
	{"consensus/...", "membership workqueue/... node/...", "node connects the layers through interfaces"},
	{"workqueue/...", "node/...", "node connects the layers through interfaces"},
	{
		"node",
		"node/api/... node/ui node/site node/service/... node/nodetest/... internal/history consensus/bft/... consensus/twophase workqueue/saga workqueue/outbox workqueue/shard",
		"a program pays only for the optional features that it imports",
	},
	{"consensus/internal/client consensus/internal/bootstrap", "consensus/internal/voter go.etcd.io/raft/v3/...", "only a voter needs Raft"},
	{"consensus/internal/voter", "consensus/internal/client", "both ends share only the protocol"},
	{"consensus/internal/client consensus/internal/protocol internal/command/...", "internal/machine/...", "code that only talks to the cluster keeps no state"},
	{"workqueue/internal/durable", "workqueue/internal/volatile", "the two kinds of queue share only the executor and stealing"},
	{"workqueue/internal/volatile", "workqueue/internal/durable", "the two kinds of queue share only the executor and stealing"},
	{"workqueue/forkjoin", "consensus/... workqueue", "fork-join needs no cluster"},
}

func matches(path, patterns string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		tree, isTree := strings.CutSuffix(pattern, "/...")
		return path == pattern || isTree && under(path, tree)
	})
}

// dependencies returns the import paths that dir reaches through packages of this module.
func dependencies(files []*source, dir string) []string {
	paths := []string{module + dir}
	for i := 0; i < len(paths); i++ {
		for _, f := range files {
			if room, ours := strings.CutPrefix(paths[i], module); !ours || f.test || f.room != room {
				continue
			}
			for _, path := range f.imports() {
				if !slices.Contains(paths, path) {
					paths = append(paths, path)
				}
			}
		}
	}
	return paths[1:]
}

// reachedFrom returns the directories of the chosen packages and of all that they depend on.
func reachedFrom(files []*source, chosen func(dir string) bool) map[string]bool {
	reached := map[string]bool{}
	for _, dir := range packages(files) {
		if chosen(dir) && !reached[dir] {
			reached[dir] = true
			for _, path := range dependencies(files, dir) {
				if room, ours := strings.CutPrefix(path, module); ours {
					reached[room] = true
				}
			}
		}
	}
	return reached
}

// shipped returns the directories of the packages that a user's program can contain.
func shipped(files []*source) map[string]bool {
	return reachedFrom(files, func(dir string) bool { return !isInternal(dir) })
}

func TestNoPackageDependsInAForbiddenDirection(t *testing.T) {
	files, _ := tree(t)
	dirs := shipped(files)
	for _, rule := range forbidden {
		checked := 0
		for dir := range dirs {
			if !matches(dir, rule.from) {
				continue
			}
			checked++
			for _, path := range dependencies(files, dir) {
				assert.False(t, matches(strings.TrimPrefix(path, module), rule.to), "%s depends on %s, but %s", dir, path, rule.reason)
			}
		}
		assert.Positive(t, checked, "no package matches %s", rule.from)
	}
}

func TestNothingThatShipsImportsTestCode(t *testing.T) {
	files, _ := tree(t)
	for dir := range shipped(files) {
		assert.False(t, under(dir, "internal/test"), "a public package depends on %s", dir)
	}
}

func TestOnlyPackagesThatKeepOrReadAStateImportTheStateMachine(t *testing.T) {
	const allowed = "internal/machine/... internal/seam/localstate internal/test/... consensus/internal/core/... consensus/internal/voter " +
		"consensus/engine consensus/bft/internal/app node node/internal/archive node/internal/backupfile node/internal/stuck"
	files, _ := tree(t)
	for _, f := range files {
		if !f.test && slices.Contains(f.imports(), module+"internal/machine") {
			assert.True(t, matches(f.room, allowed), "%s imports the state machine", f.path)
		}
	}
}

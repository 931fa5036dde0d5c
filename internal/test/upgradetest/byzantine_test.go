//go:build upgrade && unix

package upgradetest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/internal/version"
)

// bftCluster is a Byzantine cluster of four replicas, with all its files in one directory.
type bftCluster struct {
	t        *testing.T
	dir      string
	replicas []*process
}

type bftStatus struct {
	Height, Checkpoint uint64
	Finalized          bool
}

// launch starts a client, or with the flag -name a replica.
func (c *bftCluster) launch(name string, b *build, flags ...string) *process {
	p := &process{t: c.t, name: name, args: []string{"-dir", c.dir}}
	program := b.program(c.t, "consensus/bft/replica", "internal/byzantine", "testdata/byzantine/*.go", "agent/protocol.go")
	require.NoError(c.t, p.launch(program, flags...), name)
	return p
}

func (c *bftCluster) start(builds []*build, flags ...string) {
	c.replicas = nil
	for i, b := range builds {
		name := fmt.Sprint("r", i+1)
		c.replicas = append(c.replicas, c.launch(name, b, append([]string{"-name", name}, flags...)...))
	}
}

// await waits for a condition on each replica. It fails the test if one has stopped, or has seen a double vote.
func (c *bftCluster) await(what string, cond func(bftStatus) bool) {
	for _, p := range c.replicas {
		eventually(c.t, what+" on "+p.name, func() bool { return cond(answer[bftStatus](p, "status")) })
	}
}

// checkpoint returns when each replica has taken a checkpoint and applied a later block, which has the checkpoint's hash.
func (c *bftCluster) checkpoint(client *process) {
	var before uint64
	for _, p := range c.replicas {
		before = max(before, answer[bftStatus](p, "status").Checkpoint)
	}
	client.must("amend")
	c.await("a checkpoint", func(s bftStatus) bool { return s.Checkpoint > before && s.Height > s.Checkpoint })
}

// copy returns a stopped cluster with the same files.
func (c *bftCluster) copy(t *testing.T) *bftCluster {
	dir := t.TempDir()
	run(t, "cp", "-Rp", c.dir+"/.", dir) // key files must keep their mode
	return &bftCluster{t: t, dir: dir}
}

func (c *bftCluster) glob(pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(c.dir, pattern))
	require.NoError(c.t, err)
	require.NotEmpty(c.t, paths, pattern)
	return paths
}

func (c *bftCluster) remove(paths ...string) {
	for _, path := range paths {
		require.NoError(c.t, os.RemoveAll(path))
	}
}

// verify checks the stored datasets and a new one, and that the replicas give equal answers and agree on a new checkpoint.
func (c *bftCluster) verify(clientBuild *build, options ...string) {
	client := c.launch("client", clientBuild)
	client.must("dial")
	c.await("a state", func(s bftStatus) bool { return s.Height > 0 })
	client.must(append([]string{"verify"}, options...)...)
	client.must("fill", "verify")
	c.checkpoint(client)
	require.Equal(c.t, "[]", client.must("suspects"))
}

func four(b *build) []*build { return slices.Repeat([]*build{b}, 4) }

// fillByzantine returns a cluster with one checkpoint and all blocks, and the same cluster later, with two
// checkpoints and further blocks. Both were killed while sessions were open.
func fillByzantine(t *testing.T, r *build) (young, grown *bftCluster) {
	grown = &bftCluster{t: t, dir: t.TempDir()}
	grown.launch("client", checkout).kill() // compiles the program before the sessions start to expire
	client := grown.launch("client", r)
	defer client.kill()
	client.must(append([]string{"init"}, proc.FreeAddrs(t, 8)...)...)
	grown.start(four(r), "-new")
	client.must("dial")
	client.must("fill")
	grown.checkpoint(client)
	killAll(grown.replicas)
	young = grown.copy(t)

	grown.start(four(r))
	client.must("fill")
	grown.checkpoint(client)
	client.must("fill")
	killAll(grown.replicas)
	return young, grown
}

// The subtests run in turn, because the copies of a cluster have the same addresses.
func TestTheByzantineClusterOfAReleaseContinues(t *testing.T) {
	slow(t)
	everyRelease(t, func(t *testing.T, r *build) {
		if r.level < version.Second {
			t.Skip("the release has no Byzantine mode")
		}
		young, grown := fillByzantine(t, r)
		t.Run("as killed", func(t *testing.T) {
			c := grown.copy(t)
			c.start(four(checkout))
			c.verify(checkout)
		})
		// A replay must reach the state hashes that the release has put into its blocks.
		t.Run("replay from the first block", func(t *testing.T) {
			c := young.copy(t)
			c.remove(c.glob("r?.data/checkpoint-*")...)
			c.start(four(checkout))
			c.verify(checkout)
		})
		t.Run("replay from a checkpoint", func(t *testing.T) {
			c := grown.copy(t)
			for _, p := range grown.replicas {
				c.remove(slices.Max(c.glob(p.name + ".data/checkpoint-*")))
			}
			c.start(four(checkout))
			c.verify(checkout)
		})
		t.Run("finalized", func(t *testing.T) {
			c := grown.copy(t)
			c.start(four(checkout), "-finalize")
			c.await("the newest rules", func(s bftStatus) bool { return s.Finalized })
			c.verify(checkout)
		})
		t.Run("import of an export", func(t *testing.T) {
			c, exporter := grown.copy(t), r
			if r.level < version.Third {
				exporter = checkout
			}
			c.launch("exporter", exporter).must("export")
			c.remove(c.glob("r?.data")...)
			c.start(four(checkout), "-new", "-import")
			c.verify(checkout, "imported")
		})
		if r.level < version.Oldest {
			return
		}
		t.Run("mixed replicas and the release's client", func(t *testing.T) {
			c := grown.copy(t)
			c.start([]*build{r, checkout, r, checkout})
			c.verify(r)
		})
		t.Run("checkpoint transfer from the release", func(t *testing.T) {
			c := grown.copy(t)
			c.remove(append(c.glob("r4.data/checkpoint-*"), c.glob("r4.data/blocks.db")...)...)
			c.start([]*build{r, r, r, checkout})
			c.verify(checkout)
		})
	})
}

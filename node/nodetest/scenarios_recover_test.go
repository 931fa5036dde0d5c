package nodetest_test

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func recovered(t *testing.T, disk vfs.FS, dir string, w io.Writer) (node.Recovered, error) {
	return node.Recover(seam.With(t.Context(), seam.Env{FS: disk}), dir, w)
}

// Three of five voters and their disks are gone. One survivor was cut off for a while and lacks
// what came last; the other one leads the way into a new cluster.
func TestWhatTheMajorityLostIsRecoveredFromTheSurvivors(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 5, nodetest.Configure(func(_ int, c *node.Config) { c.Voters = 5 }), nodetest.Retain(100, 0, 0, 0))
		var last kv.Rev
		for i := range 300 { // more than one snapshot
			last = write(t, c.Node(i%5), fmt.Sprint("k", i), "v")
		}
		h, err := c.Node(0).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		lead := c.Index(c.WaitLeader(t.Context()))
		ahead, behind := (lead+1)%5, (lead+2)%5
		c.Isolate(behind)
		late := write(t, c.Node(ahead), "late", "v")
		_, err = c.Node(ahead).KV("").Get(t.Context(), "late", kv.AtLeast(late), kv.Stale(consensus.AnyAge))
		require.NoError(t, err, "its own replica has it")

		var none bytes.Buffer
		_, err = recovered(t, c.Disk(ahead), "/data", &none)
		require.ErrorIs(t, err, node.ErrDirInUse)
		for i := range 5 {
			c.Crash(i)
		}
		type saved struct {
			node.Recovered
			backup []byte
		}
		var all []saved
		for _, i := range []int{behind, ahead} {
			var b bytes.Buffer
			r, err := recovered(t, c.Disk(i), "/data", &b)
			require.NoError(t, err)
			require.Equal(t, "nodetest", r.Cluster)
			all = append(all, saved{r, b.Bytes()})
		}
		best := slices.MaxFunc(all, func(a, b saved) int { return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index)) })
		require.Equal(t, all[1].Index, best.Index)

		next := nodetest.New(t, 3)
		require.NoError(t, next.Node(1).Admin().Restore(limited(t), bytes.NewReader(best.backup)))
		for i := range 300 {
			require.Equal(t, "v", read(t, next.Node(i%3), fmt.Sprint("k", i)))
		}
		require.Equal(t, "v", read(t, next.Node(0), "late"))
		require.Greater(t, write(t, next.Node(0), "k", "on"), last, "revisions go on")
		time.Sleep(time.Second)
		again, err := next.Node(2).Mutex("m").Lock(limited(t))
		require.NoError(t, err, "nobody has it there")
		require.Greater(t, again.Token(), h.Token(), "and fences know who is later")
	})
}

func TestNothingIsMadeWhereNothingCanBeRecovered(t *testing.T) {
	disk := vfs.NewMem()
	_, err := recovered(t, disk, "/data", io.Discard)
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = disk.Stat("/data")
	require.ErrorIs(t, err, fs.ErrNotExist, "a wrong path leaves no trace")
}

package engine

import (
	"bytes"
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
)

var restarts = flag.Int("restarts", 6, "how many restarts TestARestartedReplicaCatchesUp makes")

// The chain is idle while the replica catches up, so no later block can help it.
// Each restarted replica is then needed for the quorum.
func TestARestartedReplicaCatchesUp(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4, 10)
	var slowest time.Duration
	var transfers uint64
	for i := range *restarts {
		h := c.hosts[i%len(c.hosts)]
		h.halt()
		client := c.dial("alice")
		c.grow(client, []int64{0, 1, 2, 3, 8, 32}[i%6])
		_ = client.Close() // on a busy machine it may not wait for the answer
		c.level(c.running()...)

		began := time.Now()
		h.start()
		c.level(h)
		slowest, transfers = max(slowest, time.Since(began)), transfers+h.Status().Transfers
	}
	t.Logf("%d restarts caught up, %d by state transfer; the slowest took %v", *restarts, transfers, slowest)
}

// forgeCheckpoints makes h claim a huge height, offer a forged checkpoint that
// is newer than all others, and send a false state for the true ones.
func (h *host) forgeCheckpoints(t *testing.T) {
	dir, id := h.dir, h.chainID
	forged := server.Forge(h.server.Checkpoint())
	h.tamper(func(_ string, f mesh.Frame) []mesh.Frame {
		body := bytes.Clone(f.Body)
		switch f.Kind {
		case kindStatus:
			copy(body, numbers(math.MaxInt64, 1))
		case kindBlocks:
			body[len(body)-1] ^= 1
			body[len(body)/2] ^= 1
		case kindOffers:
			all := dir.Checkpoints()
			cp := all[len(all)-1]
			header, _, err := decodeCheckpoint(cp, id)
			assert.NoError(t, err)
			sum := sha256.Sum256(forged)
			header.AppHash, cp.Size = sum[:], int64(len(forged))
			cp.Header = header.Bytes()
			body = cp.Append(cp.Append(cp.Append(body)))
		case kindChunk:
			if len(body) == 8+len(forged) {
				copy(body[8:], forged)
			} else {
				body[len(body)-1] ^= 1
			}
		}
		return []mesh.Frame{{Kind: f.Kind, Body: body}}
	})
}

func TestAReplicaBehindThePrunedLogRefusesFalseCheckpoints(t *testing.T) {
	eachSize(t, 4, func(t *testing.T, c *cluster, faulty, honest []*host) {
		client, late := c.dial("alice"), honest[0]
		hold, err := client.Mutex("kept").Lock(c.context())
		require.NoError(t, err)
		big := bytes.Repeat([]byte{7}, 200<<10)
		for _, key := range []string{"a", "b", "c"} { // more than one chunk
			_, err = client.KV("").Put(c.context(), key, big)
			require.NoError(t, err)
		}
		late.isolate()
		c.grow(client, 20)
		c.level(append(slices.Clone(faulty), honest[1:]...)...)
		assert.Nil(t, honest[1].currentChain().blocks.LoadBlock(late.height.Load()+1), "the log was not pruned")
		files, err := filepath.Glob(filepath.Join(honest[1].path, "checkpoint-*[0-9]"))
		require.NoError(t, err)
		assert.LessOrEqual(t, len(files), 4) // three, and one while it is written

		// The honest replicas send no state until each liar has sent a false one.
		for _, h := range faulty {
			h.forgeCheckpoints(t)
		}
		for _, h := range honest[1:] {
			h.tamper(func(_ string, f mesh.Frame) []mesh.Frame {
				for _, liar := range faulty {
					if f.Kind == kindChunk && c.log.Count(`false checkpoint" replica=`+late.Name+" peer="+liar.Name) == 0 {
						f.Body = f.Body[:8]
					}
				}
				return []mesh.Frame{f}
			})
		}
		late.rejoin()
		c.level(late)
		assert.NotZero(t, late.Status().Transfers)

		// Its votes are needed now, and it casts none if its state differs at a checkpoint.
		for _, h := range faulty {
			h.halt()
		}
		c.grow(client, 6)
		assert.NoError(t, hold.Verify(c.context()))
	})
}

func TestACheckpointNeedsMoreThanFReplicas(t *testing.T) {
	truth := offer{Height: 10, Size: 5, Header: []byte("true")}
	lie := offer{Height: 20, Size: 5, Header: []byte("false")}
	huge := truth
	huge.Size = math.MaxInt64
	assert.Empty(t, confirmed([][]offer{{lie, lie}, {truth}, {huge}}, 1))
	assert.Equal(t, []offer{truth, truth}, confirmed([][]offer{{lie, truth}, {truth}, {huge}}, 1))
	assert.Empty(t, confirmed([][]offer{{lie}, {lie}, {truth}, {truth}}, 2))
}

func TestAnAmendmentReplacesAndAddsReplicas(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4, 0)
	first := c.charter
	w := c.work()
	w.proceed("nothing")

	// The new replica starts first. Nobody admits it yet.
	old, fresh, late := c.hosts[0], c.newHost(), c.hosts[1]
	replace := func(next *bft.Charter) { next.Replicas[0] = fresh.Replica }
	next := c.charter.Clone()
	next.Version++
	replace(&next)
	require.NoError(t, fresh.launch(next))
	w.proceed("a stranger")
	assert.True(t, fresh.Status().Joining)
	assert.Empty(t, fresh.Status().Peers)

	// One replica misses the amendment, so the removed one's last vote is needed.
	late.halt()
	c.amend(w.clients[0], replace)
	w.proceed("the amendment")
	assert.False(t, fresh.Status().Joining)
	c.await("the removed replica is shut out", func() bool { return len(old.Status().Peers) == 0 })
	old.halt()
	assert.ErrorIs(t, old.launch(first), ErrNotReplica)

	require.NoError(t, late.launch(first)) // with its outdated charter file
	c.level(late)
	assert.Equal(t, next.Hash(), late.Status().Charter.Hash())
	fresh.halt()
	w.proceed("a replica that learned the charter from the log")
	fresh.start()

	fifth := c.newHost()
	c.amend(w.clients[1], func(next *bft.Charter) { next.Replicas = append(next.Replicas, fifth.Replica) })
	fifth.start()
	late.halt()
	w.proceed("a quorum that needs both new replicas")
	w.finish()

	different := c.charter.Clone()
	different.MaxHold = time.Hour
	fresh.halt()
	assert.ErrorIs(t, fresh.launch(different), datadir.ErrWrongDir)
	fresh.start()
}

func TestAReplicaRepairsLostAndCorruptFiles(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4, 5)
	client, h := c.dial("alice"), c.hosts[0]
	c.grow(client, 16)
	change := func(pattern string, newest int, f func(path string)) func() {
		return func() {
			paths, err := filepath.Glob(filepath.Join(h.path, pattern))
			require.NoError(t, err)
			require.NotEmpty(t, paths, pattern)
			for _, path := range paths[max(0, len(paths)-newest):] {
				f(path)
			}
		}
	}
	remove := func(path string) { require.NoError(t, os.RemoveAll(path)) }
	flipLast := func(path string) {
		file, err := os.ReadFile(path)
		require.NoError(t, err)
		file[len(file)-1] ^= byte(1 + rand.N(255))
		require.NoError(t, os.WriteFile(path, file, 0o600))
	}
	for _, damage := range []func(){
		change("checkpoint-*[0-9]", 1, flipLast),
		change("checkpoint-*[0-9]", 9, flipLast),
		change("checkpoint-*", 9, remove),
		change(blocksDir, 1, remove),
		change(walDir, 1, remove),
		change("wal/wal", 1, flipLast),
	} {
		h.halt()
		damage()
		h.start()
		c.grow(client, 6)
		c.level(h)
	}
	c.hosts[1].halt()
	c.grow(client, 6)
}

func TestAReplicaWhoseDirectoryWasEmptiedStops(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4, 0)
	c.hosts[1].halt() // so that every block has h's vote
	h := c.hosts[0]
	c.grow(c.dial("alice"), 3)
	c.level(c.running()...)
	h.halt()
	right := h.path
	h.path = t.TempDir()
	h.start()
	c.await("it stops", func() bool { return h.Err() != nil })
	assert.ErrorIs(t, h.Err(), datadir.ErrSigningRecord)
	require.NoError(t, h.Close())
	assert.ErrorContains(t, h.Err(), "first check that this is the directory")
	assert.Zero(t, h.dir.Record().Height, "it signed in the wrong directory")
	assert.ErrorIs(t, h.launch(c.charter), datadir.ErrSigningRecord)

	h.path = right
	h.start()
	c.grow(c.dial("bob"), 2)
}

// The error comes between storing a block and storing the state after it, where a crash can come too.
func TestADiskErrorStopsAReplicaUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4, 5)
	const height = 5
	h := c.hosts[0]
	obstacle := filepath.Join(h.path, fmt.Sprintf("checkpoint-%020d.tmp", height))
	require.NoError(t, os.MkdirAll(filepath.Join(obstacle, "x"), 0o700))
	c.hosts[1].halt() // so that h cannot fall behind and skip that checkpoint
	client := c.dial("alice")
	c.await("it stops", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _ = client.KV("").Put(ctx, "filler", nil) // the last one has no quorum
		return h.Err() != nil
	})
	assert.ErrorContains(t, h.Err(), fmt.Sprint("store checkpoint ", height))
	require.NoError(t, h.Close())
	h.Engine = nil

	require.NoError(t, os.RemoveAll(obstacle))
	h.start()
	assert.GreaterOrEqual(t, h.Status().Checkpoint, uint64(height))
	c.grow(client, 6)
}

func TestAReplicaWhoseStateDiffersStopsAtTheNextCheckpoint(t *testing.T) {
	t.Parallel()
	c := planCluster(t, 4, 10)
	c.configure = func(cfg *Config) { cfg.FinalizeAfter = -1 } // so no block arrives while the state is replaced
	for _, h := range c.hosts {
		h.start()
	}
	for _, h := range c.hosts {
		c.await("all run consensus", func() bool { return h.currentChain() != nil })
	}

	h := c.hosts[0]
	forged := server.Forge(h.server.Checkpoint())
	require.NoError(t, h.server.Restore(forged, sha256.Sum256(forged)))

	client := c.dial("alice")
	c.grow(client, 12)
	c.await("it stops", func() bool { return h.Err() != nil })
	assert.ErrorContains(t, h.Err(), "AppHash")
	require.NoError(t, h.Close())
	h.Engine = nil
}

package nodetest_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

// save returns a backup that node i has made.
func save(t *testing.T, c *nodetest.Cluster, i int) []byte {
	t.Helper()
	var b bytes.Buffer
	require.NoError(t, c.Node(i).Admin().Snapshot(t.Context(), &b))
	return b.Bytes()
}

func write(t *testing.T, n *node.Node, key, value string) kv.Rev {
	t.Helper()
	rev, err := n.KV("").Put(t.Context(), key, []byte(value))
	require.NoError(t, err)
	return rev
}

func read(t *testing.T, n *node.Node, key string) string {
	t.Helper()
	e, err := n.KV("").Get(t.Context(), key)
	if errors.Is(err, kv.ErrNotFound) {
		return "none"
	}
	require.NoError(t, err)
	return string(e.Value)
}

// KV-12: the backup is of revision r, the cluster and its watchers went on from there. The
// revisions and tokens of that time never come again with another content.
func TestKV12_WatchersAheadOfARestoredBackupBeginAnew(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(clients)) // n3 is none
		h, err := c.Node(0).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		require.NoError(t, h.Unlock(t.Context()))
		old := write(t, c.Node(0), "k", "saved")
		backup := save(t, c, 3)
		for i := range 50 {
			write(t, c.Node(i%4), "k", fmt.Sprint(i))
			h, err = c.Node(i % 4).Mutex("m").Lock(t.Context())
			require.NoError(t, err)
			require.NoError(t, h.Unlock(t.Context()))
		}
		last := write(t, c.Node(0), "k", "undone")
		ended := make(chan error, 8)
		for i := range 4 {
			watch := func(opts ...kv.ReadOption) {
				seen := kv.Rev(0)
				for ch, err := range c.Node(i).KV("").Watch(t.Context(), "k", opts...) {
					if err != nil {
						ended <- err
						return
					}
					if ch.Rev > last {
						ended <- fmt.Errorf("%v of %d after %d, as if nothing had happened between", ch.Kind, ch.Rev, seen)
						return
					}
					seen = ch.Rev
				}
			}
			go watch()
			go watch(kv.From(last - 3))
		}
		time.Sleep(time.Second)
		require.NoError(t, c.Node(3).Admin().Restore(t.Context(), bytes.NewReader(backup)))
		for range cap(ended) {
			require.ErrorIs(t, <-ended, kv.ErrCompacted)
		}
		for i := range 4 {
			n := c.Node(i)
			e, err := n.KV("").Get(t.Context(), "k")
			require.NoError(t, err)
			require.Equal(t, "saved", string(e.Value))
			require.Greater(t, e.Rev, last, "no revision that was ever read names anything else")
			for _, r := range []kv.Rev{old, last} {
				_, err = n.KV("").Put(t.Context(), "k", nil, kv.IfRev(r))
				require.ErrorIs(t, err, kv.ErrConflict)
				for _, err := range n.KV("").Watch(t.Context(), "k", kv.From(r)) {
					require.ErrorIs(t, err, kv.ErrCompacted)
				}
			}
			next, err := n.Mutex("m").Lock(t.Context())
			require.NoError(t, err)
			require.Greater(t, next.Token(), h.Token())
			require.NoError(t, next.Unlock(t.Context()))
			h = next
		}
		// Once more, the same backup: it is an incarnation of its own again.
		last = write(t, c.Node(0), "k", "undone")
		require.NoError(t, c.Node(0).Admin().Restore(t.Context(), bytes.NewReader(backup)))
		require.Greater(t, write(t, c.Node(1), "k", "x"), last)
	})
}

// Protocol 1: a cut holder does not hear of the restore. Its lock is given to nobody until it
// has stopped to believe.
func TestARestoreGivesNobodyWhatAnotherBelievesToHold(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(clients))
		backup := save(t, c, 0)
		cut, err := c.Node(3).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		c.Isolate(3)
		require.NoError(t, c.Node(0).Admin().Restore(t.Context(), bytes.NewReader(backup)))
		h, err := c.Node(1).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		require.False(t, cut.Valid(), "its holder still believes")
		require.Greater(t, h.Token(), cut.Token())
		c.Heal()
		_, err = c.Node(3).Mutex("other").Lock(t.Context())
		require.NoError(t, err, "a new session is opened by itself")
	})
}

func TestHoldersInTouchWithARestoreStopAtOnceAndHearWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(clients))
		backup := save(t, c, 0)
		near, err := c.Node(3).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		require.NoError(t, c.Node(0).Admin().Restore(t.Context(), bytes.NewReader(backup)))
		began := time.Now()
		h, err := c.Node(1).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		require.Less(t, time.Since(began), time.Second)
		require.False(t, near.Valid())
		ended, ok := errors.AsType[*session.EndedError](context.Cause(near.Context()))
		require.True(t, ok, "%v", context.Cause(near.Context()))
		require.Contains(t, ended.Reason, "backup")
		require.Greater(t, h.Token(), near.Token())
	})
}

// many makes a state that takes some dozens of pieces.
func many(t *testing.T, c *nodetest.Cluster) {
	t.Helper()
	for i := range 40 {
		write(t, c.Node(0), fmt.Sprint("big/", i), string(bytes.Repeat([]byte{byte(i)}, 100_000)))
	}
}

func TestARestoreGoesOnWhenItsLeaderDiesAndWhenItsNodeIsCutOffForLong(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(clients), shortLogs())
		many(t, c)
		write(t, c.Node(0), "k", "saved")
		backup := save(t, c, 1)
		write(t, c.Node(0), "k", "undone")
		c.SetLinks(memnet.Rule{Delay: 10 * time.Millisecond})
		restore := func() <-chan error {
			done := make(chan error, 1)
			go func() { done <- c.Node(3).Admin().Restore(t.Context(), bytes.NewReader(backup)) }()
			time.Sleep(300 * time.Millisecond)
			require.Empty(t, done)
			return done
		}
		done := restore()
		lead := c.Index(c.WaitLeader(t.Context()))
		c.Crash(lead)
		require.Equal(t, "undone", read(t, c.Node((lead+1)%3), "k"), "nothing changes before all of it has come")
		c.Restart(lead) // on a snapshot that has the pieces so far
		require.Empty(t, done)
		require.NoError(t, <-done)
		for i := range 4 {
			require.Equal(t, "saved", read(t, c.Node(i), "k"))
		}

		write(t, c.Node(0), "k", "undone")
		done = restore()
		c.Isolate(3)
		time.Sleep(2 * time.Minute) // its session, and what had come of the backup, are gone
		require.Equal(t, "undone", read(t, c.Node(0), "k"))
		c.Heal()
		require.NoError(t, <-done)
		require.Equal(t, "saved", read(t, c.Node(0), "k"))
		sameState(t, c, 0, 1, 2)
	})
}

func TestARestoreThatIsGivenUpOrOvertakenChangesNothing(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		many(t, c)
		backup := save(t, c, 1)
		write(t, c.Node(0), "k", "kept")
		c.SetLinks(memnet.Rule{Delay: 10 * time.Millisecond})
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		follower := c.Node((c.Index(c.WaitLeader(t.Context())) + 1) % 3)
		err := follower.Admin().Restore(ctx, bytes.NewReader(backup))
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
		require.NotErrorIs(t, err, consensus.ErrUnknown)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorIs(t, follower.Admin().Restore(t.Context(), bytes.NewReader(backup[:len(backup)-1])), consensus.ErrInvalid)
		require.Equal(t, "kept", read(t, c.Node(0), "k"))

		first := make(chan error, 1)
		go func() { first <- follower.Admin().Restore(t.Context(), bytes.NewReader(backup)) }()
		time.Sleep(200 * time.Millisecond)
		require.NoError(t, c.Node(0).Admin().Restore(t.Context(), bytes.NewReader(backup)))
		require.ErrorIs(t, <-first, node.ErrOvertaken)
		require.Equal(t, "none", read(t, c.Node(0), "k"))
	})
}

// Whenever ctx ends, the error says what has become of the restore.
func TestTheOutcomeOfARestoreIsTrue(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(clients))
		write(t, c.Node(0), "k", "saved")
		backup := save(t, c, 0)
		c.SetLinks(memnet.Rule{Delay: 5 * time.Millisecond})
		seen := map[string]int{}
		for patience := time.Millisecond; seen["done"] < 3; patience += 2 * time.Millisecond {
			write(t, c.Node(0), "k", "undone")
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			err := c.Node(3).Admin().Restore(ctx, bytes.NewReader(backup))
			cancel()
			switch {
			case err == nil:
				seen["done"]++
				require.Equal(t, "saved", read(t, c.Node(0), "k"))
			case errors.Is(err, consensus.ErrUnknown):
				seen["unknown"]++
				require.NotErrorIs(t, err, consensus.ErrNoQuorum)
				unknown, _ := errors.AsType[*consensus.UnknownError](err)
				if err = unknown.Retry(t.Context()); err == nil {
					require.Equal(t, "saved", read(t, c.Node(0), "k"))
				} else {
					require.ErrorIs(t, err, consensus.ErrOutcomeLost)
				}
			default:
				seen["nothing"]++
				require.ErrorIs(t, err, consensus.ErrNoQuorum)
				time.Sleep(time.Second)
				require.Equal(t, "undone", read(t, c.Node(0), "k"))
			}
		}
		require.Greater(t, seen["nothing"], 3)
		require.Positive(t, seen["unknown"])
	})
}

func TestABackupIsMadeByEveryNodeInTouchAndByNoOther(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(clients))
		many(t, c)
		other := nodetest.Single(t)
		for i := range 4 {
			write(t, c.Node(3-i), "k", fmt.Sprint(i))
			require.NoError(t, other.Admin().Restore(t.Context(), bytes.NewReader(save(t, c, i))))
			require.Equal(t, fmt.Sprint(i), read(t, other, "k"), "what was answered before is in it")
		}
		c.Isolate(1)
		write(t, c.Node(0), "k", "later")
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		var none bytes.Buffer
		require.ErrorIs(t, c.Node(1).Admin().Snapshot(ctx, &none), consensus.ErrNoQuorum)
		require.Zero(t, none.Len(), "an old state is no backup")
		for range 3 { // whichever voter is asked first
			require.NoError(t, other.Admin().Restore(t.Context(), bytes.NewReader(save(t, c, 3))))
			require.Equal(t, "later", read(t, other, "k"))
		}
	})
}

func TestABackupThatAVoterCannotFinishComesFromAnother(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(clients))
		many(t, c)
		c.SetLinks(memnet.Rule{Delay: 20 * time.Millisecond, Rate: 8 << 20})
		for i := range 3 { // one of them is asked first
			var b bytes.Buffer
			done := make(chan error, 1)
			go func() { done <- c.Node(3).Admin().Snapshot(t.Context(), &b) }()
			time.Sleep(200 * time.Millisecond)
			require.Empty(t, done)
			c.Crash(i)
			require.NoError(t, <-done)
			c.Restart(i)
			other := nodetest.Single(t)
			require.NoError(t, other.Admin().Restore(t.Context(), &b))
			require.Len(t, gather(t, other.KV("big/").Scan(t.Context(), "")), 40)
		}
	})
}

// All voters are gone with their disks. A new cluster takes the work up.
func TestTheWorkOfALostClusterGoesOnInANewOne(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		lost := nodetest.New(t, 3)
		q, err := workqueue.Open[int](lost.Node(0), "jobs", workqueue.Config{})
		require.NoError(t, err)
		var ids []workqueue.TaskID
		for i := range 5 {
			id, err := q.Submit(t.Context(), i)
			require.NoError(t, err)
			ids = append(ids, id)
		}
		began := make(chan struct{}, 5)
		go q.Handle(t.Context(), func(ctx context.Context, _ *workqueue.Task[int]) error {
			began <- struct{}{}
			<-ctx.Done()
			return ctx.Err()
		}, workqueue.Workers{N: 2})
		<-began
		var n uint64
		for range 2 {
			n, err = lost.Node(0).Counter("invoices").Next(t.Context())
			require.NoError(t, err)
		}
		_, err = lost.Node(0).Mutex("held").Lock(t.Context())
		require.NoError(t, err)
		backup := save(t, lost, 0)
		lost.Crash(0, 1, 2)

		c := nodetest.New(t, 3)
		_, err = c.Node(2).Counter("invoices").Next(t.Context()) // of the numbers that the other has given, too
		require.NoError(t, err)
		q, err = workqueue.Open[int](c.Node(1), "jobs", workqueue.Config{})
		require.NoError(t, err)
		got := make(chan [2]int, 5)
		go q.Handle(t.Context(), func(_ context.Context, task *workqueue.Task[int]) error {
			got <- [2]int{task.Payload, task.Attempt}
			return nil
		}, workqueue.Workers{N: 2})
		time.Sleep(time.Second)
		require.NoError(t, c.Node(0).Admin().Restore(t.Context(), bytes.NewReader(backup)))
		seen := map[[2]int]bool{}
		for range ids {
			seen[<-got] = true
		}
		for i, id := range ids {
			require.True(t, seen[[2]int{i, 1}], "task %d, and the attempt that was cut short does not count: %v", i, seen)
			r, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, "done", r.State)
		}
		next, err := c.Node(2).Counter("invoices").Next(t.Context())
		require.NoError(t, err)
		require.Greater(t, next, n)
		h, err := c.Node(2).Mutex("held").TryLock(t.Context())
		require.NoError(t, err, "its holder was one of the other cluster")
		require.Greater(t, h.Token(), lock.Token(1))
	})
}

// Who has heard the result of a task must not take it for that of the run after a restore.
func TestATaskThatARestoreBringsBackRunsAgainForThoseWhoWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		q, err := workqueue.Open[string](c.Node(1), "jobs", workqueue.Config{})
		require.NoError(t, err)
		id, err := q.Submit(t.Context(), "x")
		require.NoError(t, err)
		backup := save(t, c, 0)
		runs := 0
		go q.Handle(t.Context(), func(_ context.Context, task *workqueue.Task[string]) error {
			runs++
			return task.SetResult(runs)
		}, workqueue.Workers{N: 1})
		for want := 1; want <= 3; want++ {
			r, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			var got int
			require.NoError(t, r.Into(&got))
			require.Equal(t, want, got)
			require.NoError(t, c.Node(0).Admin().Restore(t.Context(), bytes.NewReader(backup)))
			time.Sleep(time.Second / 5) // a watch looks for another voter first
		}
	})
}

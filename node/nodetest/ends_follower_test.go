package nodetest_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/workqueue"
)

// An endsFollower follows the queue of an endsCluster. When it stops or its node dies, it continues from its cursor
// on a random node.
type endsFollower struct {
	name     string
	state    string        // that it follows, or "" for all
	holdable bool          // it does not read while the cluster holds its followers
	pause    time.Duration // after each end
	stops    int           // it stops after one in so many pairs, or never if this is 0
	client   bool          // it runs only on the light client

	c         *endsCluster
	rng       *rand.Rand
	accounted atomic.Int64 // ends that were yielded or missed

	// The test reads these once the follower has stopped.
	cursor  string
	yielded []workqueue.TaskInfo
	missed  int
}

// An endID tells the ends of a redriven task apart.
type endID struct {
	task     workqueue.TaskID
	finished int64
}

func idOfEnd(t workqueue.TaskInfo) endID { return endID{t.ID, t.Finished.UnixNano()} }

func startEndsFollowers(c *endsCluster, seed uint64) []*endsFollower {
	all := []*endsFollower{
		{name: "prompt"},
		{name: "slow", holdable: true, pause: 2 * time.Millisecond},
		{name: "restless", holdable: true, stops: 200},
		{name: "light client", holdable: true, client: true, stops: 1500},
	}
	for _, state := range []string{"succeeded", "failed", "dead", "cancelled", "expired"} {
		all = append(all, &endsFollower{
			name: "only " + state, state: state, holdable: c.rng.IntN(3) > 0,
			pause: time.Duration(c.rng.IntN(3)) * time.Millisecond, stops: c.rng.IntN(3) * 150,
		})
	}

	for i, f := range all {
		f.c, f.rng = c, rand.New(rand.NewPCG(seed, uint64(2+i)))
		c.running.Go(f.run)
	}
	return all
}

func (f *endsFollower) run() {
	for f.c.ctx.Err() == nil {
		at := f.rng.IntN(endsNodes)
		if f.client {
			at = endsClient
		}

		err := f.follow(f.c.queues[at].Load())
		if err != nil && f.c.ctx.Err() == nil && !errors.Is(err, consensus.ErrClosed) {
			f.c.t.Errorf("follower %q on node %d: %v", f.name, at, err)
			return
		}
		sleepUpTo(f.rng, 200*time.Millisecond)
	}
}

func (f *endsFollower) follow(q *workqueue.Queue[string]) error {
	for end, err := range q.Ends(f.c.ctx, f.cursor, strings.Fields(f.state)...) {
		gap := errors.Is(err, workqueue.ErrGap)
		switch {
		case gap && end.Missed < 1:
			return fmt.Errorf("a gap of %d ends", end.Missed)
		case gap:
			f.missed += end.Missed
		case err != nil:
			return err
		default:
			f.yielded = append(f.yielded, end.Task)
		}
		f.cursor = end.Cursor
		f.accounted.Store(int64(len(f.yielded) + f.missed))

		time.Sleep(f.pause)
		for f.holdable && f.c.held.Load() {
			time.Sleep(100 * time.Millisecond)
		}

		// Gaps are rare, so their cursors get a higher chance.
		if f.stops > 0 && (f.rng.IntN(f.stops) == 0 || (gap && f.rng.IntN(2) == 0)) {
			return nil
		}
	}
	return errors.New("the loop ended without an error")
}

// selects reports whether a finished task is in the follower's state.
func (f *endsFollower) selects(t workqueue.TaskInfo) bool {
	switch f.state {
	case "":
		return true
	case "succeeded":
		return t.State == "done" || t.State == "discarded"
	case "failed":
		return t.State == "dead" || t.State == "cancelled"
	case "expired":
		return t.State == "dead" && t.Err == "deadline"
	}
	return t.State == f.state
}

// awaitEnds waits until the follower has accounted for all its ends. If it never does, verify reports that.
func (f *endsFollower) awaitEnds(ends map[string]int) {
	for began := time.Now(); int(f.accounted.Load()) < ends[f.state] && time.Since(began) < time.Minute; {
		time.Sleep(100 * time.Millisecond)
	}
}

func (f *endsFollower) verify(ends map[string]int, kept []workqueue.TaskInfo) {
	t := f.c.t
	t.Logf("follower %q: %d yielded, %d missed", f.name, len(f.yielded), f.missed)
	require.Equal(t, ends[f.state], len(f.yielded)+f.missed, "the ends that %q has yielded or missed", f.name)
	if f.holdable && f.state == "" {
		require.Greater(t, f.missed, 100, "%q has missed too few ends for an overflow", f.name)
	}

	seen := map[endID]bool{}
	var last time.Time
	for _, task := range f.yielded {
		if seen[idOfEnd(task)] || !f.selects(task) {
			t.Fatalf("%q got an end twice, or one of another state: %+v", f.name, task)
		}
		seen[idOfEnd(task)] = true

		if task.State == "cancelled" { // one that was running is yielded later than it was cancelled
			continue
		}
		if task.Finished.Before(last) {
			t.Fatalf("%q got an end after one of %v: %+v", f.name, last, task)
		}
		last = task.Finished
	}

	// Without this, a follower could skip any end by calling it missed.
	for _, task := range kept {
		if f.selects(task) && !seen[idOfEnd(task)] {
			t.Fatalf("%q has missed an end whose task is still kept: %+v", f.name, task)
		}
	}
}

// verifyOrder requires that two followers got their common ends in the same order.
func (f *endsFollower) verifyOrder(other *endsFollower) {
	places := map[endID]int{}
	for i, task := range other.yielded {
		places[idOfEnd(task)] = i
	}

	last := -1
	for _, task := range f.yielded {
		place, common := places[idOfEnd(task)]
		if !common {
			continue
		}
		if place < last {
			f.c.t.Fatalf("%q and %q disagree on whether %s ended before %s", f.name, other.name, task.ID, other.yielded[last].ID)
		}
		last = place
	}
}

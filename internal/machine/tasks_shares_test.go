package machine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

const shareMemory = 4 << 20

// shareRig fills a small memory. It compares the state with a restored copy only at the end, which is much faster.
type shareRig struct{ *timedRig }

func newShareRig(t *testing.T, v uint64) shareRig {
	r := shareRig{newTimedRig(t, v)}
	r.do(command.OpBounds, &command.Bounds{Memory: shareMemory})
	t.Cleanup(func() { r.pass(0) })
	return r
}

func (r shareRig) send(h command.Headroom, op command.Op, body command.Message) command.Result {
	r.seq++
	c := command.Cmd{Session: r.session, Seq: r.seq, Floor: r.seq, Op: op, Headroom: h, Body: command.Encode(body)}
	entry := command.AppendEntry(nil, command.Stamp{Clock: r.clock, Wall: r.wall}, [][]byte{c.Encode()})
	var err error
	r.last, err = r.m.Apply(r.m.applied+1, r.term, entry)
	require.NoError(r.t, err)
	return r.last.Answers[0].Result
}

func submitOf(queue, key string, size int) *command.Submit {
	return &command.Submit{Queue: queue, Tasks: []command.TaskSpec{{FairKey: key, Payload: make([]byte, size)}}}
}

func (r shareRig) offer(queue, key string, size int) command.Result {
	return r.send(command.NoHeadroom, command.OpSubmit, submitOf(queue, key, size))
}

// endAll ends every ready task of a queue.
func (r shareRig) endAll(queue string, e command.End) {
	for r.stats(queue).Ready > 0 {
		r.send(command.WorkHeadroom, command.OpWant, &command.Want{Queue: queue, N: 1})
		var claims command.Assignment
		require.NoError(r.t, command.Decode(r.m.Query(&command.Query{Kind: command.QueryClaims, Name: queue, Session: r.session}).Body, &claims))
		e.ID, e.Claim = claims.Tasks[0].ID, claims.Tasks[0].Claim
		r.send(command.WorkHeadroom, command.OpFinish, &command.Finish{Queue: queue, Ends: []command.End{e}})
	}
}

// fail submits a task, which dies if it is accepted.
func (r shareRig) fail(queue, key string, size int) command.Result {
	res := r.offer(queue, key, size)
	r.endAll(queue, command.End{How: command.EndDead})
	return res
}

func untilRefused(try func() command.Result) (accepted uint64, refusal command.Result) {
	for refusal = try(); refusal.Code == command.OK; refusal = try() {
		accepted++
	}
	return accepted, refusal
}

func (r shareRig) percentUsed() uint64 { return 100 * r.m.storedMemory() / shareMemory }

func TestDeadSharesRefuseOnlyTheFailingKey(t *testing.T) {
	for _, key := range []string{"failing", ""} {
		r := newShareRig(t, version.DeadShares)
		accepted, refusal := untilRefused(func() command.Result { return r.fail("q", key, 10_000) })
		require.Equal(t, command.BoundKeyDead, refusal.Bound)
		require.True(t, refusal.ConcernsOneKey())
		require.InDelta(t, 25, r.percentUsed(), 2)
		require.Equal(t, accepted, r.stats("q").Dead)
		require.GreaterOrEqual(t, r.stats("q").DeadPercent, uint64(100))
		require.Equal(t, key != "", r.keyStats("failing").Full)

		txn := r.send(command.WorkHeadroom, command.OpTxn, &command.Txn{Submits: []command.Submit{*submitOf("q", key, 0)}})
		require.Equal(t, command.Refused, txn.Code, "neither a transaction nor a handler gets past it")
		for range 10 {
			require.Equal(t, command.OK, r.fail("q", "healthy", 10_000).Code)
		}
		require.Equal(t, command.OK, r.offer("other", key, 10_000).Code)

		restored := newShareRig(t, version.DeadShares)
		restored.restore(r.timedRig)
		require.Equal(t, command.BoundKeyDead, restored.offer("q", key, 0).Bound)

		r.sweepAll(command.Sweep{Queue: "q", Action: command.SweepRedrive, Filter: command.TaskFilter{States: 1 << command.StateDead}})
		require.Zero(t, r.stats("q").Dead)
		require.Equal(t, command.OK, r.offer("q", key, 10_000).Code)
	}
}

func TestDeadSharesOfDozensLeaveRoom(t *testing.T) {
	for name, holder := range map[string]func(i int) (queue, key string){
		"keys":   func(i int) (string, string) { return "q", fmt.Sprint(i) },
		"queues": func(i int) (string, string) { return fmt.Sprint(i), "" },
	} {
		for _, burst := range []int{1, 1000} { // at the same time, or one after another
			t.Run(fmt.Sprint(name, burst), func(t *testing.T) {
				r := newShareRig(t, version.DeadShares)
				for accepted := true; accepted; {
					accepted = false
					for i := range 60 {
						queue, key := holder(i)
						for n := 0; n < burst && r.fail(queue, key, 2000).Code == command.OK; n++ {
							accepted = true
						}
					}
				}
				require.Less(t, r.percentUsed(), uint64(42))
				for range 3 {
					require.Equal(t, command.OK, r.fail("q", "healthy", 100).Code)
				}
			})
		}
	}
}

func TestDeadSharesStopAQueueOfFreshKeys(t *testing.T) {
	for _, c := range []struct{ perKey, size int }{{1, 0}, {1, 50_000}, {10, 2000}} {
		r, n := newShareRig(t, version.DeadShares), 0
		_, refusal := untilRefused(func() command.Result {
			n++
			return r.fail("q", fmt.Sprintf("%036d", n/c.perKey), c.size)
		})
		if refusal.Bound == command.BoundKeyDead {
			_, refusal = untilRefused(func() command.Result { n++; return r.fail("q", fmt.Sprint(n/2), c.size) })
		}
		require.Equal(t, command.BoundQueueDead, refusal.Bound)
		require.False(t, refusal.ConcernsOneKey())
		require.Less(t, r.percentUsed(), uint64(52))
		require.Equal(t, command.OK, r.offer("other", "", 100_000).Code)
	}
}

func TestKeySharesKeepRoomBesideABacklogThatDiesLater(t *testing.T) {
	for _, key := range []string{"large", ""} {
		for _, size := range []int{0, 20_000} {
			r := newShareRig(t, version.DeadShares)
			accepted, refusal := untilRefused(func() command.Result { return r.offer("q", key, size) })
			require.Equal(t, command.BoundMemory, refusal.Bound)
			require.Equal(t, key != "", refusal.ConcernsOneKey())
			if key != "" {
				require.Equal(t, command.OK, r.offer("idle", "small", 100_000).Code)
				require.Equal(t, command.OK, r.send(command.WorkHeadroom, command.OpSubmit, submitOf("q", key, size)).Code, "its chains go on")
				accepted++
			}

			r.endAll("q", command.End{How: command.EndDead, Err: strings.Repeat("x", 1000)})
			require.Equal(t, accepted, r.stats("q").Dead)
			require.Equal(t, command.BoundKeyDead, r.offer("q", key, 0).Bound)
			require.Equal(t, command.OK, r.offer("q", "small", 20_000).Code)
			require.Equal(t, command.OK, r.offer("other", "", 20_000).Code)
		}
	}
}

func TestDeadSharesSpareAHealthyKeyBesideSeveralBacklogsThatDie(t *testing.T) {
	for _, queues := range [][]string{{"q", "q"}, {"q", "q", "q"}, {"q", "other"}} {
		r := newShareRig(t, version.DeadShares)
		for range 4 { // 1% of the memory
			r.fail("q", "healthy", 10_000)
			r.fail("q", "also healthy", 5_000)
		}
		for accepted := true; accepted; {
			accepted = false
			for i, queue := range queues {
				accepted = r.offer(queue, fmt.Sprint(i), 10_000).Code == command.OK || accepted
			}
		}
		for _, queue := range queues {
			r.endAll(queue, command.End{How: command.EndDead})
		}

		require.Equal(t, command.BoundKeyDead, r.offer("q", "0", 10_000).Bound)
		for _, key := range []string{"healthy", "new", ""} {
			require.Equal(t, command.OK, r.offer("q", key, 10_000).Code, "%q beside %v", key, queues)
		}
	}
}

func TestKeySharesCountExpiredTasks(t *testing.T) {
	for _, key := range []string{"late", ""} {
		r := newShareRig(t, version.DeadShares)
		_, refusal := untilRefused(func() command.Result {
			c := submitOf("q", key, 50_000)
			c.Tasks[0].Deadline = command.DeadlinePassed
			return r.send(command.NoHeadroom, command.OpSubmit, c)
		})
		require.True(t, refusal.ConcernsOneKey())
		require.Equal(t, command.OK, r.offer("q", "other", 100_000).Code)
	}
}

// The price of the rule: a program with one key gets four fifths of a limit.
func TestKeySharesDivideTheBytesOfAQueue(t *testing.T) {
	for v, want := range map[uint64]uint64{version.DeadShares - 1: 100, version.DeadShares: 81} {
		r := newShareRig(t, v)
		r.do(command.OpBounds, &command.Bounds{Pending: 100_000})
		accepted, _ := untilRefused(func() command.Result { return r.offer("q", "only", 1000) })
		require.Equal(t, want, accepted)
	}
}

func TestKeySharesDivideOnlyTheDefaultMaxReady(t *testing.T) {
	r := shareRig{newTimedRig(t, version.DeadShares)}
	r.do(command.OpQueue, &command.QueueSettings{Queue: "chosen", MaxReady: 20})
	accepted, _ := untilRefused(func() command.Result { return r.offer("chosen", "only", 0) })
	require.EqualValues(t, 20, accepted)

	batch := &command.Submit{Queue: "q", Tasks: slices.Repeat([]command.TaskSpec{{FairKey: "large"}}, 1000)}
	accepted, refusal := untilRefused(func() command.Result { return r.send(command.NoHeadroom, command.OpSubmit, batch) })
	require.EqualValues(t, 801, accepted)
	require.True(t, refusal.ConcernsOneKey())
	require.Equal(t, command.OK, r.offer("q", "small", 0).Code)
}

// The price of the rule: a lone failing queue is refused at a quarter of the memory, and no longer when that is full.
func TestDeadSharesApplyToAnUpgradedCluster(t *testing.T) {
	r := newShareRig(t, version.DeadShares-1)
	accepted, _ := untilRefused(func() command.Result { return r.fail("q", "failing", 20_000) })
	require.Greater(t, r.percentUsed(), uint64(70))
	require.Equal(t, command.Full, r.offer("q", "healthy", 20_000).Code)

	r.apply(command.Cmd{Op: command.OpVersion, Headroom: command.OperatorHeadroom}, &command.SetVersion{To: version.DeadShares})
	r.pass(time.Minute)
	require.Equal(t, accepted, r.stats("q").Dead)
	require.Equal(t, command.BoundKeyDead, r.offer("q", "failing", 0).Bound)
	for range 3 {
		require.Equal(t, command.OK, r.fail("q", "healthy", 20_000).Code)
	}
}

// Errors can be several times as large as their tasks, and come after those were accepted.
func TestKeySharesKeepRoomBesideTheErrorsOfRetries(t *testing.T) {
	for _, key := range []string{"failing", ""} {
		for _, tasks := range []int{900, 2500, 100_000} {
			t.Run(fmt.Sprint(key, tasks), func(t *testing.T) {
				r := newShareRig(t, version.DeadShares)
				for n := 0; n < tasks && r.offer("q", key, 0).Code == command.OK; n++ {
				}

				failure := command.End{How: command.EndRetry, Delay: uint64(time.Second), Err: strings.Repeat("x", 600)}
				for range 5 {
					r.endAll("q", failure)
					r.pass(time.Second)
				}
				if key != "" || tasks < 100_000 { // a backlog without a key may fill the memory by itself
					require.Equal(t, command.OK, r.offer("other", "healthy", 20_000).Code, "at %d%%", r.percentUsed())
				}

				failure.How, failure.Delay = command.EndDead, 0
				r.endAll("q", failure)
				require.Equal(t, command.OK, r.offer("other", "healthy", 20_000).Code, "at %d%%", r.percentUsed())
			})
		}
	}
}

func TestKeySharesKeepARareErrorOfAFullBacklogWithoutAKey(t *testing.T) {
	r := newShareRig(t, version.DeadShares)
	first := r.submit("q", command.TaskSpec{})
	untilRefused(func() command.Result { return r.offer("q", "", 10_000) })
	r.finish(first, command.End{How: command.EndDead, Err: strings.Repeat("x", 600)})
	require.Len(t, taskOf(t, r.m, first).Err, 600)
}

func TestKeySharesLetTheChainsOfAKeyAtItsShareOfMaxReadyGoOn(t *testing.T) {
	r := shareRig{newTimedRig(t, version.DeadShares)}
	batch := func(key string, h command.Headroom) func() command.Result {
		c := &command.Submit{Queue: "q", Tasks: slices.Repeat([]command.TaskSpec{{FairKey: key}}, 1000)}
		return func() command.Result { return r.send(h, command.OpSubmit, c) }
	}
	untilRefused(batch("large", command.NoHeadroom))
	require.Equal(t, command.OK, batch("small", command.NoHeadroom)().Code)

	successors, refusal := untilRefused(batch("large", command.WorkHeadroom))
	require.EqualValues(t, 154, successors)
	require.True(t, refusal.ConcernsOneKey())
	require.Equal(t, command.OK, batch("small", command.NoHeadroom)().Code)
}

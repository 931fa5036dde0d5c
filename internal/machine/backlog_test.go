package machine

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// bulk is a machine whose tables a test fills by the thousand.
type bulk struct {
	tb    testing.TB
	m     *Machine
	clock uint64
	skew  int64             // of the wall clock
	owner command.SessionID // has what the test adds
	other command.SessionID
	seq   uint64
	cmds  [][]byte
}

func newBulk(tb testing.TB, limits command.Bounds) *bulk {
	c := &bulk{tb: tb, m: New(), clock: 1}
	c.do(0, command.OpVersion, &command.SetVersion{To: 2})
	c.owner = command.SessionID(c.do(0, command.OpOpenSession, &command.OpenSession{Node: "owner", TTL: 3600 * second, Origin: 1}).N)
	c.other = command.SessionID(c.do(0, command.OpOpenSession, &command.OpenSession{Node: "other", TTL: 1000 * 3600 * second}).N)
	c.do(c.other, command.OpBounds, &limits)
	return c
}

func (c *bulk) add(s command.SessionID, op command.Op, body command.Message) {
	c.seq++
	c.cmds = append(c.cmds, command.Encode(&command.Cmd{Session: s, Seq: c.seq, Floor: c.seq, Op: op, Body: command.Encode(body)}))
}

func (c *bulk) apply() command.Outcome {
	out, err := c.m.Apply(c.m.applied+1, 1, command.AppendEntry(nil, command.Stamp{Clock: c.clock, Wall: int64(c.clock) + c.skew}, c.cmds))
	if c.cmds = nil; err != nil {
		c.tb.Fatal(err)
	}
	return out
}

func (c *bulk) try(s command.SessionID, op command.Op, body command.Message) command.Result {
	c.add(s, op, body)
	return c.apply().Answers[0].Result
}

func (c *bulk) do(s command.SessionID, op command.Op, body command.Message) command.Result {
	r := c.try(s, op, body)
	if r.Code != command.OK && r.Code != command.Queued {
		c.tb.Fatalf("command %d: code %d: %s", op, r.Code, r.Body)
	}
	return r
}

func (c *bulk) put(op command.KeyOp) {
	op.Kind = command.KeyPut
	c.do(c.owner, command.OpTxn, &command.Txn{Ops: []command.KeyOp{op}})
}

func (c *bulk) submit(spec command.TaskSpec) {
	c.do(c.other, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{spec}})
}

func (c *bulk) stats() command.QueueStats { return statsOf(c.tb, c.m, "q") }

func (c *bulk) take(key string) {
	c.do(c.owner, command.OpTake, &command.Take{Name: "l", Limit: command.Limit{Tokens: 1, Span: 3600 * second, Burst: 9}, Key: key, N: 1})
}

func (c *bulk) closeOwner() { c.add(c.owner, command.OpCloseSession, &command.CloseSession{}) }
func (c *bulk) expireOwner() {
	c.clock += 2 * 3600 * second
	c.add(0, command.OpExpire, &command.Expire{Limit: 1000})
}
func (c *bulk) anHourLater()  { c.clock += 3601 * second; c.add(0, command.OpTick, &command.Suspend{}) }
func (c *bulk) keys() int     { return c.m.keys.byName.Len() }
func (c *bulk) requests() int { return int(c.m.locks.Usage().Requests) }
func (c *bulk) sessions() int { return len(c.m.sessions.byID) - 1 }

// firstTask is the id of the first task of a bulk.
const firstTask = 3

// massEvents are the ways in which many records change at once. left counts those that have not yet.
// It is nil if no query shows that; then a test of the task table counts them.
var massEvents = []struct {
	name    string
	add     func(c *bulk, name string)
	trigger func(c *bulk)
	left    func(c *bulk) int
}{
	{"session_keys", func(c *bulk, name string) { c.put(command.KeyOp{Key: name, Session: c.owner}) }, (*bulk).closeOwner, (*bulk).keys},
	{"session_holds", func(c *bulk, name string) {
		c.do(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name})
	}, (*bulk).expireOwner, (*bulk).requests},
	{"session_waits", func(c *bulk, name string) {
		c.do(c.other, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name})
		c.do(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name})
	}, (*bulk).closeOwner, func(c *bulk) int { return c.requests() - c.m.sessions.open(c.other).CountRequests() }},
	{"session_claims", func(c *bulk, _ string) {
		c.do(c.owner, command.OpWant, &command.Want{Queue: "q", N: 1})
		c.submit(command.TaskSpec{})
	}, (*bulk).expireOwner, func(c *bulk) int { return int(c.stats().Running) }},
	{"sessions_of_a_restarted_node", func(c *bulk, _ string) {
		c.do(0, command.OpOpenSession, &command.OpenSession{Node: "owner", TTL: 3600 * second, Origin: 1, Nonce: c.seq})
	}, func(c *bulk) {
		c.add(0, command.OpOpenSession, &command.OpenSession{Node: "owner", TTL: 3600 * second, Origin: 1, Boot: 1})
	}, func(c *bulk) int { return c.sessions() - 1 }},
	{"resume", (*bulk).holdResumable, (*bulk).resume, func(c *bulk) int { return c.requests() - len(c.m.locks.Timers()) }},
	{"waits_at_suspend", (*bulk).waitResumable, func(c *bulk) { c.add(resumable, command.OpSuspend, &command.Suspend{}) }, (*bulk).resumableWaits},
	{"waits_at_resume", (*bulk).waitResumable, (*bulk).resume, (*bulk).resumableWaits},
	{"session_runs", func(c *bulk, name string) {
		c.do(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceFence, Name: name, Score: 1})
	}, (*bulk).closeOwner, func(c *bulk) int { return int(c.m.fences.Usage().Runs) }},
	{"corrected_tasks", func(c *bulk, _ string) { c.submit(command.TaskSpec{Delay: 3600 * second}) }, (*bulk).jumpAndCorrect, nil},
	{"corrected_windows", func(c *bulk, name string) { c.submit(command.TaskSpec{Unique: name, Window: 3600 * second}) }, (*bulk).jumpAndCorrect, nil},
	{"key_lifetimes", func(c *bulk, name string) { c.put(command.KeyOp{Key: name, TTL: second, RealTime: c.seq%2 == 0}) }, (*bulk).anHourLater, (*bulk).keys},
	{"lock_delays", func(c *bulk, name string) {
		c.do(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name, LockDelay: second})
	}, func(c *bulk) {
		c.closeLost()
		c.anHourLater()
	}, func(c *bulk) int { return c.requests() + int(c.m.locks.Usage().Delays) }},
	{"buckets", (*bulk).take, (*bulk).anHourLater, func(c *bulk) int { return int(c.m.limits.Usage().Buckets) }},
	{"delayed_tasks", func(c *bulk, _ string) { c.submit(command.TaskSpec{Delay: second}) }, (*bulk).anHourLater, func(c *bulk) int { return int(c.stats().Scheduled) }},
	{"deadlines", func(c *bulk, _ string) { c.submit(command.TaskSpec{Deadline: second}) }, (*bulk).anHourLater, func(c *bulk) int { return int(c.stats().Ready) }},
	{"unique_windows", func(c *bulk, name string) { c.submit(command.TaskSpec{Unique: name, Window: second}) }, (*bulk).anHourLater, func(c *bulk) int { return int(c.m.used().Uniques) }},
	{"retention", (*bulk).finishOne, (*bulk).anHourLater, func(c *bulk) int { return int(c.m.used().Finished) }},
	{"lower_queue_limit", (*bulk).finishOne, func(c *bulk) { c.add(c.other, command.OpBounds, &command.Bounds{Finished: 1}) }, func(c *bulk) int { return int(c.m.used().Finished) - 1 }},
	{"lower_pool_limit", (*bulk).finishOne, func(c *bulk) { c.add(c.other, command.OpBounds, &command.Bounds{AllKept: 1}) }, func(c *bulk) int { return int(c.m.used().Finished) }},
	{"lower_idle_limit", func(c *bulk, name string) {
		c.do(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name})
		c.do(c.owner, command.OpRelease, &command.Release{Space: command.SpaceLock, Name: name, Target: c.seq, Token: 1})
	}, func(c *bulk) { c.add(c.other, command.OpBounds, &command.Bounds{Idle: 1}) }, func(c *bulk) int { return countNames(c.m, command.SpaceLock) - 1 }},
	{"assignments", func(c *bulk, _ string) { c.submit(command.TaskSpec{}) }, func(c *bulk) {
		c.add(c.owner, command.OpWant, &command.Want{Queue: "q", N: 1 << 30})
	}, func(c *bulk) int { return int(c.stats().Ready) }},
	{"successors", func(c *bulk, _ string) { c.submitAfter(firstTask) }, (*bulk).cancelFirst, func(c *bulk) int { return int(c.stats().Waiting) }},
	{"chain", func(c *bulk, _ string) { c.submitAfter(command.TaskID(c.m.IDs)) }, (*bulk).cancelFirst, func(c *bulk) int { return int(c.stats().Waiting) }},
}

// resumable is the id of the session of holdResumable.
const resumable = 3

func (c *bulk) holdResumable(name string) {
	if c.m.sessions.open(resumable) == nil {
		c.do(0, command.OpOpenSession, &command.OpenSession{Node: "first", TTL: 10 * second, Seal: command.Seal(command.Proof(nil, 1))})
	}
	c.do(resumable, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name})
}

// waitResumable has the session of holdResumable wait for a lock.
func (c *bulk) waitResumable(name string) {
	if c.m.sessions.open(resumable) == nil {
		c.holdResumable("held")
	}
	c.do(c.other, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name})
	c.holdResumable(name)
}

func (c *bulk) resumableWaits() int { return c.m.sessions.open(resumable).CountWaits() }

// jumpAndCorrect sets the wall clock half an hour ahead, and right again a little over half an hour later.
func (c *bulk) jumpAndCorrect() {
	c.skew = 1800 * second
	c.do(0, command.OpTick, &command.Suspend{})
	c.clock, c.skew = c.clock+1801*second, 0
	c.add(0, command.OpTick, &command.Suspend{})
}

func (c *bulk) resume() {
	c.add(0, command.OpResume, &command.Resume{Session: resumable, Node: "second", Proof: command.Proof(nil, 1), Seal: command.Seal(command.Proof(nil, 2))})
}

func TestAHoldThatAwaitsItsHandoverGetsANewTokenAndKeepsNoOldTimer(t *testing.T) {
	c := newBulk(t, command.Bounds{Slice: 1})
	for i := range 20 {
		c.holdResumable(fmt.Sprint(i))
	}
	c.do(resumable, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "timed", MaxHold: second})
	c.resume()
	c.apply()
	c.seq, c.clock = command.Sequences(1), 2*second
	require.EqualValues(t, 2, c.do(resumable, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "19"}).Token)
	require.True(t, c.m.locks.HandingOver())
	require.Equal(t, 21, c.requests(), "a hold was freed while the process before may believe in it")
	c.clock = 22 * second
	c.do(0, command.OpKeepAlive, &command.KeepAlive{Sessions: []command.SessionID{resumable}, Boots: []uint64{1}})
	for c.lead() {
		c.apply()
	}
	require.Equal(t, 1, c.requests())
}

func TestAnAbandonedWaitIsNeverGrantedAndKeepsNobodyOut(t *testing.T) {
	for name, abandon := range map[string]func(*bulk){
		"suspend": func(c *bulk) { c.add(resumable, command.OpSuspend, &command.Suspend{}) },
		"resume":  (*bulk).resume,
	} {
		t.Run(name, func(t *testing.T) {
			c := newBulk(t, command.Bounds{Slice: 1})
			c.holdResumable("held")
			c.do(c.other, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "read", Shared: true})
			c.holdResumable("read")
			c.waitResumable("handed on")
			hold := c.seq - 1
			c.do(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "handed on"})
			for i := range 40 {
				c.waitResumable(fmt.Sprint(i))
			}
			abandon(c)
			c.apply()

			c.do(c.other, command.OpRelease, &command.Release{Space: command.SpaceLock, Name: "handed on", Target: hold, Token: 1})
			require.Equal(t, c.owner, lockInfo(t, c.m, command.SpaceLock, "handed on").Holders[0].Hold.Session)
			require.Equal(t, command.OK, c.try(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "read", Shared: true, Try: true}).Code)
			require.Positive(t, c.resumableWaits(), "the backlog ended before the checks")
			require.NoError(t, c.m.Check())
		})
	}
}

func TestASessionInTheBacklogOfARestartIsResumedWithoutAWait(t *testing.T) {
	c := newBulk(t, command.Bounds{Slice: 1})
	for range 40 {
		c.do(0, command.OpOpenSession, &command.OpenSession{Node: "n", TTL: second, Origin: 2, Nonce: c.seq})
	}
	last := command.SessionID(c.do(0, command.OpOpenSession, &command.OpenSession{Node: "n", TTL: second, Origin: 2, Seal: command.Seal(command.Proof(nil, 1))}).N)
	r := c.do(0, command.OpResume, &command.Resume{Session: last, Node: "n", Origin: 2, Boot: 1, Proof: command.Proof(nil, 1), Seal: command.Seal(command.Proof(nil, 2))})
	require.Zero(t, r.N, "ns to wait")
	require.NotEmpty(t, c.m.sessions.restarted)
	require.NoError(t, c.m.Restore(c.m.Encode()))
	require.Equal(t, command.Stale, c.try(0, command.OpOpenSession, &command.OpenSession{Node: "n", TTL: second, Origin: 2, Nonce: c.seq}).Code)
	for c.lead() {
		c.apply()
	}
	require.Equal(t, 2, c.sessions())
	require.False(t, c.m.sessions.open(last).Suspended)
}

func TestARunOfAnEndedSessionIsNotReportedAndLetsTheNextBegin(t *testing.T) {
	c := newBulk(t, command.Bounds{Slice: 1})
	for i := range 20 {
		c.do(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceFence, Name: "f", Score: uint64(1 + i/10)})
	}
	last := c.seq
	c.do(c.other, command.OpAcquire, &command.Acquire{Space: command.SpaceFence, Name: "f", Score: 3})
	c.do(c.owner, command.OpCloseSession, &command.CloseSession{})
	require.Equal(t, command.NoSession, c.m.Query(&command.Query{Kind: command.QueryWait, Space: command.SpaceFence, Name: "f", Session: c.owner, Seq: last}).Code)
	var granted []command.SessionID
	for c.lead() {
		for _, e := range c.apply().Events {
			granted = append(granted, e.Session)
		}
	}
	require.Equal(t, []command.SessionID{c.other}, granted)
}

func TestAScanAllocatesLittleMoreThanItsEntries(t *testing.T) {
	const n = 5000
	c := newBulk(t, command.Bounds{})
	for i := range n {
		c.put(command.KeyOp{Key: tableName(i), Value: tableValue})
	}
	found := 0
	allocations := testing.AllocsPerRun(1, func() {
		var all command.Scanned
		for q, more := (command.Query{Kind: command.QueryScan, Limit: 1000}), true; more; {
			r := c.m.Query(&q)
			require.Less(t, cap(r.Body)-len(r.Body), 8, "the page was measured wrongly")
			var err error
			q.After, more, err = all.Add(r.Body)
			require.NoError(t, err)
			q.Rev = r.Rev
		}
		for range all.Drain() {
			found++
		}
	})
	require.Equal(t, 2*n, found)
	require.Less(t, allocations, n*1.1, "one for each key")
}

func TestAPageThatIsCutShortIsAnErrorOrAPrefix(t *testing.T) {
	page := command.Encode(&command.KeyList{Entries: []command.KeyEntry{{Key: "a", Value: tableValue}, {Key: "b"}}, Gone: []command.KeyEntry{{Key: "c"}}, After: "c"})
	for n := range len(page) + 1 {
		var all command.Scanned
		var want command.KeyList
		_, _, err := all.Add(page[:n])
		require.Equal(t, command.Decode(page[:n], &want), err, "%d bytes", n)
		if err == nil {
			require.Subset(t, want.Entries, slices.Collect(all.Drain()))
		}
	}
}

func (c *bulk) closeLost() {
	c.do(c.owner, command.OpCloseSession, &command.CloseSession{Lost: true})
	for hasBacklog(c.m) {
		c.do(0, command.OpTick, &command.Suspend{})
	}
}

func (c *bulk) finishOne(string) {
	c.submit(command.TaskSpec{})
	c.do(c.other, command.OpCancelTask, &command.CancelTask{ID: command.TaskID(c.m.IDs)})
}

func (c *bulk) submitAfter(id command.TaskID) {
	if c.m.QueueOf(firstTask) == "" {
		c.submit(command.TaskSpec{})
		return
	}
	c.submit(command.TaskSpec{After: []command.TaskID{id}})
}

func (c *bulk) cancelFirst() {
	c.add(c.other, command.OpCancelTask, &command.CancelTask{ID: firstTask})
}

// lead adds the command that a leader would propose, and reports whether there is one.
func (c *bulk) lead() bool {
	if at, some := c.m.Expirable(); some && at <= c.clock {
		c.add(0, command.OpExpire, &command.Expire{Limit: 1000})
	} else if hasBacklog(c.m) {
		c.add(0, command.OpTick, &command.Suspend{})
	}
	return len(c.cmds) > 0
}

func TestNoEntryChangesMoreThanAFewSlices(t *testing.T) {
	testsize.Large(t)
	const slice, n = 10, 600
	for _, event := range massEvents {
		t.Run(event.name, func(t *testing.T) {
			c := newBulk(t, command.Bounds{Slice: slice})
			for i := range n {
				event.add(c, tableName(i))
			}
			most := 3 * slice
			if event.name == "assignments" || event.name == "sessions_of_a_restarted_node" {
				most = 10 * slice
			}
			event.trigger(c)
			if event.left == nil {
				event.left = func(*bulk) int { return 0 }
			} else {
				require.GreaterOrEqual(t, event.left(c), n-1)
			}
			left := event.left(c)
			for entries := 0; len(c.cmds) > 0 || c.lead(); entries++ {
				require.Less(t, entries, 2*n/slice, "the backlog takes too many entries")
				c.apply()
				require.LessOrEqual(t, left-event.left(c), most, "entry %d", entries)
				if left = event.left(c); entries%16 == 1 { // a new leader that has installed a snapshot
					require.NoError(t, c.m.Restore(c.m.Encode()))
				}
			}
			require.Zero(t, left)
			require.NoError(t, c.m.Check())
		})
	}
}

func TestOnlyATickDoesAFullSliceOfABacklog(t *testing.T) {
	c := newBulk(t, command.Bounds{Slice: 320})
	for i := range 1000 {
		c.put(command.KeyOp{Key: tableName(i), TTL: second})
	}
	c.anHourLater()
	c.apply()
	before := c.keys()
	c.do(c.other, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "l"})
	require.InDelta(t, 320/minorShare, before-c.keys(), 3)
	before = c.keys()
	c.do(0, command.OpTick, &command.Suspend{})
	require.InDelta(t, 320, before-c.keys(), 3)
}

func TestWritersDoNotOutrunTheExpiryOfTheirKeys(t *testing.T) {
	c := newBulk(t, command.Bounds{Slice: 10})
	for round := range 50 {
		var txn command.Txn
		for i := range 100 {
			txn.Ops = append(txn.Ops, command.KeyOp{Kind: command.KeyPut, Key: tableName(100*round + i), TTL: 1})
		}
		c.clock += 2
		c.do(c.owner, command.OpTxn, &txn)
		require.LessOrEqual(t, c.keys(), 100)
	}
}

func TestASmallSessionIsNotCleanedUpBehindALargeOne(t *testing.T) {
	c := newBulk(t, command.Bounds{Slice: 200})
	for i := range 5000 {
		c.put(command.KeyOp{Key: tableName(i), Session: c.owner})
	}
	for i := range 60 {
		c.put(command.KeyOp{Key: fmt.Sprint("small/", i), Session: c.other})
	}
	c.do(c.owner, command.OpCloseSession, &command.CloseSession{})
	c.do(c.other, command.OpCloseSession, &command.CloseSession{})
	require.Len(t, c.m.sessions.remains.turns, 2)
	require.Equal(t, command.Busy, c.m.Query(&command.Query{Kind: command.QueryScan, Name: "small/"}).Code)
	c.do(0, command.OpTick, &command.Suspend{})
	require.Equal(t, command.OK, c.m.Query(&command.Query{Kind: command.QueryScan, Name: "small/"}).Code)
	require.Greater(t, c.keys(), 4000)
}

func TestAScanDoesNotEndWhileAKeyOfAnEarlierPageHasLapsed(t *testing.T) {
	for _, lapsing := range []command.KeyOp{{TTL: second}, {Session: 1}} {
		c := newBulk(t, command.Bounds{Slice: 1})
		for i := range 10 {
			lapsing.Key = fmt.Sprint("a", i)
			c.put(lapsing)
		}
		c.put(command.KeyOp{Key: "b"})
		first := c.m.Query(&command.Query{Kind: command.QueryScan, Limit: 10})
		c.clock += second
		c.do(c.owner, command.OpCloseSession, &command.CloseSession{})
		last := &command.Query{Kind: command.QueryScan, After: "a9", Rev: first.Rev}
		require.Equal(t, command.Busy, c.m.Query(last).Code)
		for c.lead() {
			c.apply()
		}
		var page command.KeyList
		require.NoError(t, command.Decode(c.m.Query(last).Body, &page))
		require.Len(t, page.Gone, 10)
	}
}

func TestABackupHasNothingOfASessionThatIsBeingCleanedUp(t *testing.T) {
	c := newBulk(t, command.Bounds{Slice: 1})
	for i := range 20 {
		for _, event := range massEvents[:4] {
			event.add(c, fmt.Sprint(event.name, i))
		}
	}
	c.do(c.owner, command.OpCloseSession, &command.CloseSession{})
	require.NotEmpty(t, c.m.sessions.remains.turns)
	backup, err := Backup(c.m.Encode())
	require.NoError(t, err)
	require.NoError(t, c.m.Restore(backup))
	require.Equal(t, []int{0, 0, 20}, []int{c.keys(), c.requests(), int(c.stats().Ready)})
}

// A limiter that converts its buckets one by one answers as one that converts all at once.
func TestALargeLimiterChangesWithoutVisitingItsBuckets(t *testing.T) {
	lazy, eager := newBulk(t, command.Bounds{Slice: 5}), newBulk(t, command.Bounds{})
	first := command.Limit{Tokens: 1, Span: 3600 * second, Burst: 9}
	var answers [2][]command.Result
	for i, c := range []*bulk{lazy, eager} {
		for key := range 50 {
			c.do(c.owner, command.OpTake, &command.Take{Name: "l", Limit: first, Key: fmt.Sprint(key), N: uint64(key%6 + 1), Want: 1, Lease: uint64(key) * second})
		}
		for step, to := range []command.Limit{{Tokens: 1, Span: 7 * second, Burst: 4}, {Tokens: 3, Span: 100 * second, Burst: 20}, {Tokens: 1, Span: 60 * second, Burst: 6}} {
			c.clock += 5 * second
			c.do(c.owner, command.OpSetLimit, &command.SetLimit{Name: "l", First: first, Limit: to})
			require.Equal(t, c == lazy, c.m.limits.Outdated() == 50)
			require.NoError(t, c.m.Restore(c.m.Encode()))
			for key := step; key < 50; key += 4 {
				c.clock += second / 10
				answers[i] = append(answers[i], c.try(c.owner, command.OpTake, &command.Take{Name: "l", Limit: to, Key: fmt.Sprint(key), N: 3}))
			}
		}
	}
	require.Equal(t, answers[1], answers[0])
}

func TestAPurgeAndTheDeletionOfAQueueGoInParts(t *testing.T) {
	c := newBulk(t, command.Bounds{Slice: 10})
	for i := range 100 {
		c.submit(command.TaskSpec{Unique: tableName(i), Window: second})
	}
	require.EqualValues(t, 20, c.do(c.other, command.OpSweep, &command.Sweep{Queue: "q", Purge: true, Filter: command.TaskFilter{States: 1 << command.StateReady}}).N)
	for left := uint64(60); left > 0; left -= 20 {
		require.Equal(t, left, c.do(c.other, command.OpDeleteQueue, &command.DeleteQueue{Queue: "q", Force: true}).N)
	}
	require.Zero(t, c.do(c.other, command.OpDeleteQueue, &command.DeleteQueue{Queue: "q", Force: true}).N)
	require.Zero(t, c.m.used().Uniques)
	bytes, _ := c.m.tasks.StoredMemory()
	require.Zero(t, bytes)
	_, due := c.m.tasks.Next()
	require.False(t, due, "a unique window is left")
}

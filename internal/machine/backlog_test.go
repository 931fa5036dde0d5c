package machine

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// bulk is a machine whose tables a test fills by the thousand.
type bulk struct {
	tb    testing.TB
	m     *Machine
	clock uint64
	skew  int64     // of the wall clock
	owner SessionID // has what the test adds
	other SessionID
	seq   uint64
	cmds  [][]byte
}

func newBulk(tb testing.TB, limits Bounds) *bulk {
	c := &bulk{tb: tb, m: New(), clock: 1}
	c.do(0, OpVersion, &SetVersion{To: 2})
	c.owner = SessionID(c.do(0, OpOpenSession, &OpenSession{Node: "owner", TTL: 3600 * second, Origin: 1}).N)
	c.other = SessionID(c.do(0, OpOpenSession, &OpenSession{Node: "other", TTL: 1000 * 3600 * second}).N)
	c.do(c.other, OpBounds, &limits)
	return c
}

func (c *bulk) add(s SessionID, op Op, body Message) {
	c.seq++
	c.cmds = append(c.cmds, Encode(&Cmd{Session: s, Seq: c.seq, Floor: c.seq, Op: op, Body: Encode(body)}))
}

func (c *bulk) apply() Outcome {
	out, err := c.m.Apply(c.m.applied+1, 1, AppendEntry(nil, Stamp{Clock: c.clock, Wall: int64(c.clock) + c.skew}, c.cmds))
	if c.cmds = nil; err != nil {
		c.tb.Fatal(err)
	}
	return out
}

func (c *bulk) try(s SessionID, op Op, body Message) Result {
	c.add(s, op, body)
	return c.apply().Answers[0].Result
}

func (c *bulk) do(s SessionID, op Op, body Message) Result {
	r := c.try(s, op, body)
	if r.Code != OK && r.Code != Queued {
		c.tb.Fatalf("command %d: code %d: %s", op, r.Code, r.Body)
	}
	return r
}

func (c *bulk) put(op KeyOp) { op.Kind = KeyPut; c.do(c.owner, OpTxn, &Txn{Ops: []KeyOp{op}}) }

func (c *bulk) submit(spec TaskSpec) {
	c.do(c.other, OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{spec}})
}

func (c *bulk) count(p place) int {
	if q := c.m.tasks.queues["q"]; q != nil {
		return int(q.count[p])
	}
	return 0
}

func (c *bulk) take(key string) {
	c.do(c.owner, OpTake, &Take{Name: "l", Limit: Limit{1, 3600 * second, 9}, Key: key, N: 1})
}

func (c *bulk) closeOwner()   { c.add(c.owner, OpCloseSession, &CloseSession{}) }
func (c *bulk) expireOwner()  { c.clock += 2 * 3600 * second; c.add(0, OpExpire, &Expire{Limit: 1000}) }
func (c *bulk) anHourLater()  { c.clock += 3601 * second; c.add(0, OpTick, &Suspend{}) }
func (c *bulk) keys() int     { return c.m.keys.byName.Len() }
func (c *bulk) requests() int { return int(c.m.locks.requests) }
func (c *bulk) sessions() int { return len(c.m.sessions.byID) - 1 }

// firstTask is the id of the first task of a bulk.
const firstTask = 3

// massEvents are the ways in which many records change at once. left counts those that have not yet.
var massEvents = []struct {
	name    string
	add     func(c *bulk, name string)
	trigger func(c *bulk)
	left    func(c *bulk) int
}{
	{"session_keys", func(c *bulk, name string) { c.put(KeyOp{Key: name, Session: c.owner}) }, (*bulk).closeOwner, (*bulk).keys},
	{"session_holds", func(c *bulk, name string) {
		c.do(c.owner, OpAcquire, &Acquire{Space: SpaceLock, Name: name})
	}, (*bulk).expireOwner, (*bulk).requests},
	{"session_waits", func(c *bulk, name string) {
		c.do(c.other, OpAcquire, &Acquire{Space: SpaceLock, Name: name})
		c.do(c.owner, OpAcquire, &Acquire{Space: SpaceLock, Name: name})
	}, (*bulk).closeOwner, func(c *bulk) int { return c.requests() - len(c.m.sessions.open(c.other).requests) }},
	{"session_claims", func(c *bulk, _ string) {
		c.do(c.owner, OpWant, &Want{Queue: "q", N: 1})
		c.submit(TaskSpec{})
	}, (*bulk).expireOwner, func(c *bulk) int { return c.count(running) }},
	{"sessions_of_a_restarted_node", func(c *bulk, _ string) {
		c.do(0, OpOpenSession, &OpenSession{Node: "owner", TTL: 3600 * second, Origin: 1, Nonce: c.seq})
	}, func(c *bulk) {
		c.add(0, OpOpenSession, &OpenSession{Node: "owner", TTL: 3600 * second, Origin: 1, Boot: 1})
	}, func(c *bulk) int { return c.sessions() - 1 }},
	{"resume", (*bulk).holdResumable, (*bulk).resume, func(c *bulk) int { return c.requests() - len(c.m.locks.timers) }},
	{"waits_at_suspend", (*bulk).waitResumable, func(c *bulk) { c.add(resumable, OpSuspend, &Suspend{}) }, (*bulk).resumableWaits},
	{"waits_at_resume", (*bulk).waitResumable, (*bulk).resume, (*bulk).resumableWaits},
	{"session_runs", func(c *bulk, name string) {
		c.do(c.owner, OpAcquire, &Acquire{Space: SpaceFence, Name: name, Score: 1})
	}, (*bulk).closeOwner, func(c *bulk) int { return int(c.m.fences.inLine) }},
	{"corrected_tasks", func(c *bulk, _ string) { c.submit(TaskSpec{Delay: 3600 * second}) }, (*bulk).jumpAndCorrect, func(c *bulk) (n int) {
		for _, l := range c.m.tasks.alarms {
			if l.at < 4000*second {
				n++
			}
		}
		return n
	}},
	{"corrected_windows", func(c *bulk, name string) { c.submit(TaskSpec{Unique: name, Window: 3600 * second}) }, (*bulk).jumpAndCorrect, func(c *bulk) (n int) {
		for _, u := range c.m.tasks.queues["q"].uniques {
			if u.until < 4000*second {
				n++
			}
		}
		return n
	}},
	{"key_lifetimes", func(c *bulk, name string) { c.put(KeyOp{Key: name, TTL: second, RealTime: c.seq%2 == 0}) }, (*bulk).anHourLater, (*bulk).keys},
	{"lock_delays", func(c *bulk, name string) {
		c.do(c.owner, OpAcquire, &Acquire{Space: SpaceLock, Name: name, LockDelay: second})
	}, func(c *bulk) {
		c.closeLost()
		c.anHourLater()
	}, func(c *bulk) int { return c.requests() + int(c.m.locks.delays) }},
	{"buckets", (*bulk).take, (*bulk).anHourLater, func(c *bulk) int { return int(c.m.limits.buckets) }},
	{"delayed_tasks", func(c *bulk, _ string) { c.submit(TaskSpec{Delay: second}) }, (*bulk).anHourLater, func(c *bulk) int { return c.count(scheduled) }},
	{"deadlines", func(c *bulk, _ string) { c.submit(TaskSpec{Deadline: second}) }, (*bulk).anHourLater, func(c *bulk) int { return c.count(ready) }},
	{"unique_windows", func(c *bulk, name string) { c.submit(TaskSpec{Unique: name, Window: second}) }, (*bulk).anHourLater, func(c *bulk) int { return int(c.m.tasks.uniques) }},
	{"retention", (*bulk).finishOne, (*bulk).anHourLater, func(c *bulk) int { return c.count(cancelled) }},
	{"lower_queue_limit", (*bulk).finishOne, func(c *bulk) { c.add(c.other, OpBounds, &Bounds{Finished: 1}) }, func(c *bulk) int { return c.count(cancelled) - 1 }},
	{"lower_pool_limit", (*bulk).finishOne, func(c *bulk) { c.add(c.other, OpBounds, &Bounds{AllKept: 1}) }, func(c *bulk) int { return c.count(cancelled) }},
	{"lower_idle_limit", func(c *bulk, name string) {
		c.do(c.owner, OpAcquire, &Acquire{Space: SpaceLock, Name: name})
		c.do(c.owner, OpRelease, &Release{SpaceLock, name, c.seq, 1})
	}, func(c *bulk) { c.add(c.other, OpBounds, &Bounds{Idle: 1}) }, func(c *bulk) int { return c.m.locks.names[0].len() - 1 }},
	{"assignments", func(c *bulk, _ string) { c.submit(TaskSpec{}) }, func(c *bulk) {
		c.add(c.owner, OpWant, &Want{Queue: "q", N: 1 << 30})
	}, func(c *bulk) int { return c.count(ready) }},
	{"successors", func(c *bulk, _ string) { c.submitAfter(firstTask) }, (*bulk).cancelFirst, func(c *bulk) int { return c.count(waiting) }},
	{"chain", func(c *bulk, _ string) { c.submitAfter(TaskID(c.m.ids)) }, (*bulk).cancelFirst, func(c *bulk) int { return c.count(waiting) }},
}

// resumable is the id of the session of holdResumable.
const resumable = 3

func (c *bulk) holdResumable(name string) {
	if c.m.sessions.open(resumable) == nil {
		c.do(0, OpOpenSession, &OpenSession{Node: "first", TTL: 10 * second, Seal: Seal(Proof(nil, 1))})
	}
	c.do(resumable, OpAcquire, &Acquire{Space: SpaceLock, Name: name})
}

// waitResumable has the session of holdResumable wait for a lock.
func (c *bulk) waitResumable(name string) {
	if c.m.sessions.open(resumable) == nil {
		c.holdResumable("held")
	}
	c.do(c.other, OpAcquire, &Acquire{Space: SpaceLock, Name: name})
	c.holdResumable(name)
}

func (c *bulk) resumableWaits() int { return c.m.sessions.open(resumable).waits }

// jumpAndCorrect sets the wall clock half an hour ahead, and right again a little over half an hour later.
func (c *bulk) jumpAndCorrect() {
	c.skew = 1800 * second
	c.do(0, OpTick, &Suspend{})
	c.clock, c.skew = c.clock+1801*second, 0
	c.add(0, OpTick, &Suspend{})
}

func (c *bulk) resume() {
	c.add(0, OpResume, &Resume{Session: resumable, Node: "second", Proof: Proof(nil, 1), Seal: Seal(Proof(nil, 2))})
}

func TestAHoldThatAwaitsItsHandoverGetsANewTokenAndKeepsNoOldTimer(t *testing.T) {
	c := newBulk(t, Bounds{Slice: 1})
	for i := range 20 {
		c.holdResumable(fmt.Sprint(i))
	}
	c.do(resumable, OpAcquire, &Acquire{Space: SpaceLock, Name: "timed", MaxHold: second})
	c.resume()
	c.apply()
	c.seq, c.clock = Sequences(1), 2*second
	require.EqualValues(t, 2, c.do(resumable, OpAcquire, &Acquire{Space: SpaceLock, Name: "19"}).Token)
	require.NotEmpty(t, c.m.sessions.resumed)
	require.Equal(t, 21, c.requests(), "a hold was freed while the process before may believe in it")
	c.clock = 22 * second
	c.do(0, OpKeepAlive, &KeepAlive{Sessions: []SessionID{resumable}, Boots: []uint64{1}})
	for c.lead() {
		c.apply()
	}
	require.Equal(t, 1, c.requests())
}

func TestAnAbandonedWaitIsNeverGrantedAndKeepsNobodyOut(t *testing.T) {
	for name, abandon := range map[string]func(*bulk){
		"suspend": func(c *bulk) { c.add(resumable, OpSuspend, &Suspend{}) },
		"resume":  (*bulk).resume,
	} {
		t.Run(name, func(t *testing.T) {
			c := newBulk(t, Bounds{Slice: 1})
			c.holdResumable("held")
			c.do(c.other, OpAcquire, &Acquire{Space: SpaceLock, Name: "read", Shared: true})
			c.holdResumable("read")
			c.waitResumable("handed on")
			hold := c.seq - 1
			c.do(c.owner, OpAcquire, &Acquire{Space: SpaceLock, Name: "handed on"})
			for i := range 40 {
				c.waitResumable(fmt.Sprint(i))
			}
			abandon(c)
			c.apply()

			c.do(c.other, OpRelease, &Release{SpaceLock, "handed on", hold, 1})
			require.Equal(t, c.owner, c.m.locks.lookup(SpaceLock, "handed on").holder.session.id)
			require.Equal(t, OK, c.try(c.owner, OpAcquire, &Acquire{Space: SpaceLock, Name: "read", Shared: true, Try: true}).Code)
			require.Positive(t, c.resumableWaits(), "the backlog ended before the checks")
			require.NoError(t, c.m.Check())
		})
	}
}

func TestASessionInTheBacklogOfARestartIsResumedWithoutAWait(t *testing.T) {
	c := newBulk(t, Bounds{Slice: 1})
	for range 40 {
		c.do(0, OpOpenSession, &OpenSession{Node: "n", TTL: second, Origin: 2, Nonce: c.seq})
	}
	last := SessionID(c.do(0, OpOpenSession, &OpenSession{Node: "n", TTL: second, Origin: 2, Seal: Seal(Proof(nil, 1))}).N)
	r := c.do(0, OpResume, &Resume{Session: last, Node: "n", Origin: 2, Boot: 1, Proof: Proof(nil, 1), Seal: Seal(Proof(nil, 2))})
	require.Zero(t, r.N, "ns to wait")
	require.NotEmpty(t, c.m.sessions.restarted)
	require.NoError(t, c.m.Restore(c.m.Encode()))
	require.Equal(t, Stale, c.try(0, OpOpenSession, &OpenSession{Node: "n", TTL: second, Origin: 2, Nonce: c.seq}).Code)
	for c.lead() {
		c.apply()
	}
	require.Equal(t, 2, c.sessions())
	require.False(t, c.m.sessions.open(last).suspended)
}

func TestARunOfAnEndedSessionIsNotReportedAndLetsTheNextBegin(t *testing.T) {
	c := newBulk(t, Bounds{Slice: 1})
	for i := range 20 {
		c.do(c.owner, OpAcquire, &Acquire{Space: SpaceFence, Name: "f", Score: uint64(1 + i/10)})
	}
	last := c.seq
	c.do(c.other, OpAcquire, &Acquire{Space: SpaceFence, Name: "f", Score: 3})
	c.do(c.owner, OpCloseSession, &CloseSession{})
	require.Equal(t, NoSession, c.m.Query(&Query{Kind: QueryWait, Space: SpaceFence, Name: "f", Session: c.owner, Seq: last}).Code)
	var granted []SessionID
	for c.lead() {
		for _, e := range c.apply().Events {
			granted = append(granted, e.Session)
		}
	}
	require.Equal(t, []SessionID{c.other}, granted)
}

func TestAScanAllocatesLittleMoreThanItsEntries(t *testing.T) {
	const n = 5000
	c := newBulk(t, Bounds{})
	for i := range n {
		c.put(KeyOp{Key: tableName(i), Value: tableValue})
	}
	found := 0
	allocations := testing.AllocsPerRun(1, func() {
		var all Scanned
		for q, more := (Query{Kind: QueryScan, Limit: 1000}), true; more; {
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
	page := Encode(&KeyList{Entries: []KeyEntry{{Key: "a", Value: tableValue}, {Key: "b"}}, Gone: []KeyEntry{{Key: "c"}}, After: "c"})
	for n := range len(page) + 1 {
		var all Scanned
		var want KeyList
		_, _, err := all.Add(page[:n])
		require.Equal(t, Decode(page[:n], &want), err, "%d bytes", n)
		if err == nil {
			require.Subset(t, want.Entries, slices.Collect(all.Drain()))
		}
	}
}

func (c *bulk) closeLost() {
	c.do(c.owner, OpCloseSession, &CloseSession{Lost: true})
	for hasBacklog(c.m) {
		c.do(0, OpTick, &Suspend{})
	}
}

func (c *bulk) finishOne(string) {
	c.submit(TaskSpec{})
	c.do(c.other, OpCancelTask, &CancelTask{ID: TaskID(c.m.ids)})
}

func (c *bulk) submitAfter(id TaskID) {
	if c.m.tasks.byID.n == 0 {
		c.submit(TaskSpec{})
		return
	}
	c.submit(TaskSpec{After: []TaskID{id}})
}

func (c *bulk) cancelFirst() { c.add(c.other, OpCancelTask, &CancelTask{ID: firstTask}) }

// lead adds the command that a leader would propose, and reports whether there is one.
func (c *bulk) lead() bool {
	if at, some := c.m.Expirable(); some && at <= c.clock {
		c.add(0, OpExpire, &Expire{Limit: 1000})
	} else if hasBacklog(c.m) {
		c.add(0, OpTick, &Suspend{})
	}
	return len(c.cmds) > 0
}

func TestNoEntryChangesMoreThanAFewSlices(t *testing.T) {
	const slice, n = 10, 600
	for _, event := range massEvents {
		t.Run(event.name, func(t *testing.T) {
			c := newBulk(t, Bounds{Slice: slice})
			for i := range n {
				event.add(c, tableName(i))
			}
			most := 3 * slice
			if event.name == "assignments" || event.name == "sessions_of_a_restarted_node" {
				most = 10 * slice
			}
			event.trigger(c)
			left := event.left(c)
			require.GreaterOrEqual(t, left, n-1)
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
	c := newBulk(t, Bounds{Slice: 320})
	for i := range 1000 {
		c.put(KeyOp{Key: tableName(i), TTL: second})
	}
	c.anHourLater()
	c.apply()
	before := c.keys()
	c.do(c.other, OpAcquire, &Acquire{Space: SpaceLock, Name: "l"})
	require.InDelta(t, 320/minorShare, before-c.keys(), 3)
	before = c.keys()
	c.do(0, OpTick, &Suspend{})
	require.InDelta(t, 320, before-c.keys(), 3)
}

func TestWritersDoNotOutrunTheExpiryOfTheirKeys(t *testing.T) {
	c := newBulk(t, Bounds{Slice: 10})
	for round := range 50 {
		var txn Txn
		for i := range 100 {
			txn.Ops = append(txn.Ops, KeyOp{Kind: KeyPut, Key: tableName(100*round + i), TTL: 1})
		}
		c.clock += 2
		c.do(c.owner, OpTxn, &txn)
		require.LessOrEqual(t, c.keys(), 100)
	}
}

func TestASmallSessionIsNotCleanedUpBehindALargeOne(t *testing.T) {
	c := newBulk(t, Bounds{Slice: 200})
	for i := range 5000 {
		c.put(KeyOp{Key: tableName(i), Session: c.owner})
	}
	for i := range 60 {
		c.put(KeyOp{Key: fmt.Sprint("small/", i), Session: c.other})
	}
	c.do(c.owner, OpCloseSession, &CloseSession{})
	c.do(c.other, OpCloseSession, &CloseSession{})
	require.Len(t, c.m.sessions.remains.turns, 2)
	require.Equal(t, Busy, c.m.Query(&Query{Kind: QueryScan, Name: "small/"}).Code)
	c.do(0, OpTick, &Suspend{})
	require.Equal(t, OK, c.m.Query(&Query{Kind: QueryScan, Name: "small/"}).Code)
	require.Greater(t, c.keys(), 4000)
}

func TestAScanDoesNotEndWhileAKeyOfAnEarlierPageHasLapsed(t *testing.T) {
	for _, lapsing := range []KeyOp{{TTL: second}, {Session: 1}} {
		c := newBulk(t, Bounds{Slice: 1})
		for i := range 10 {
			lapsing.Key = fmt.Sprint("a", i)
			c.put(lapsing)
		}
		c.put(KeyOp{Key: "b"})
		first := c.m.Query(&Query{Kind: QueryScan, Limit: 10})
		c.clock += second
		c.do(c.owner, OpCloseSession, &CloseSession{})
		last := &Query{Kind: QueryScan, After: "a9", Rev: first.Rev}
		require.Equal(t, Busy, c.m.Query(last).Code)
		for c.lead() {
			c.apply()
		}
		var page KeyList
		require.NoError(t, Decode(c.m.Query(last).Body, &page))
		require.Len(t, page.Gone, 10)
	}
}

func TestABackupHasNothingOfASessionThatIsBeingCleanedUp(t *testing.T) {
	c := newBulk(t, Bounds{Slice: 1})
	for i := range 20 {
		for _, event := range massEvents[:4] {
			event.add(c, fmt.Sprint(event.name, i))
		}
	}
	c.do(c.owner, OpCloseSession, &CloseSession{})
	require.NotEmpty(t, c.m.sessions.remains.turns)
	backup, err := Backup(c.m.Encode())
	require.NoError(t, err)
	require.NoError(t, c.m.Restore(backup))
	require.Equal(t, []int{0, 0, 20}, []int{c.keys(), c.requests(), c.count(ready)})
}

// A limiter that converts its buckets one by one answers as one that converts all at once.
func TestALargeLimiterChangesWithoutVisitingItsBuckets(t *testing.T) {
	lazy, eager := newBulk(t, Bounds{Slice: 5}), newBulk(t, Bounds{})
	first := Limit{1, 3600 * second, 9}
	var answers [2][]Result
	for i, c := range []*bulk{lazy, eager} {
		for key := range 50 {
			c.do(c.owner, OpTake, &Take{Name: "l", Limit: first, Key: fmt.Sprint(key), N: uint64(key%6 + 1), Want: 1, Lease: uint64(key) * second})
		}
		for step, to := range []Limit{{1, 7 * second, 4}, {3, 100 * second, 20}, {1, 60 * second, 6}} {
			c.clock += 5 * second
			c.do(c.owner, OpSetLimit, &SetLimit{Name: "l", First: first, Limit: to})
			require.Equal(t, c == lazy, c.m.limits.byName["l"].outdated == 50)
			require.NoError(t, c.m.Restore(c.m.Encode()))
			for key := step; key < 50; key += 4 {
				c.clock += second / 10
				answers[i] = append(answers[i], c.try(c.owner, OpTake, &Take{Name: "l", Limit: to, Key: fmt.Sprint(key), N: 3}))
			}
		}
	}
	require.Equal(t, answers[1], answers[0])
}

func TestAPurgeAndTheDeletionOfAQueueGoInParts(t *testing.T) {
	c := newBulk(t, Bounds{Slice: 10})
	for i := range 100 {
		c.submit(TaskSpec{Unique: tableName(i), Window: second})
	}
	require.EqualValues(t, 20, c.do(c.other, OpSweep, &Sweep{Queue: "q", Purge: true, Filter: TaskFilter{States: 1 << ready}}).N)
	for left := uint64(60); left > 0; left -= 20 {
		require.Equal(t, left, c.do(c.other, OpDeleteQueue, &DeleteQueue{Queue: "q", Force: true}).N)
	}
	require.Zero(t, c.do(c.other, OpDeleteQueue, &DeleteQueue{Queue: "q", Force: true}).N)
	require.Equal(t, []int64{0, 0, 0}, []int64{int64(c.m.tasks.uniques), int64(len(c.m.tasks.windows)), *c.m.tasks.indexBytes})
}

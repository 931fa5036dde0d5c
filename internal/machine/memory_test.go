package machine

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// fillers each return a command that makes one table larger.
var fillers = map[string]func(c *bulk, name string) (Op, Message){
	"small_keys": func(c *bulk, name string) (Op, Message) {
		return OpTxn, &Txn{Ops: []KeyOp{{Kind: KeyPut, Key: name, Value: tableValue[:9], Session: c.owner, TTL: 3600 * second}}}
	},
	"large_keys": func(_ *bulk, name string) (Op, Message) {
		return OpTxn, &Txn{Ops: []KeyOp{{Kind: KeyPut, Key: name, Value: make([]byte, 70_000)}}}
	},
	"tasks": func(*bulk, string) (Op, Message) {
		return OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{{Payload: tableValue, Delay: second}}}
	},
	"keyed_tasks": func(_ *bulk, name string) (Op, Message) {
		name = strings.Repeat(name, 10)
		return OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{{Unique: name, OrderKey: name, FairKey: name, Window: second}}}
	},
	"queues": func(_ *bulk, name string) (Op, Message) {
		return OpSubmit, &Submit{Queue: name, Tasks: []TaskSpec{{Needs: []string{name}}}}
	},
	"workers":   func(_ *bulk, name string) (Op, Message) { return OpWant, &Want{Queue: name, N: 1} },
	"schedules": func(_ *bulk, name string) (Op, Message) { return OpCron, &Cron{Queue: "q", Name: name, New: true} },
	"locks": func(_ *bulk, name string) (Op, Message) {
		return OpAcquire, &Acquire{Space: SpaceLock, Name: name, Label: name, MaxHold: second}
	},
	"counters": func(_ *bulk, name string) (Op, Message) { return OpAdd, &Add{Name: name, Delta: 1} },
	"id_counters": func(_ *bulk, name string) (Op, Message) {
		return OpIDBlock, &IDBlock{Name: strings.Repeat(name, 9), Size: 1}
	},
	"fences": func(_ *bulk, name string) (Op, Message) { return OpAdmit, &Admit{Name: name, Token: 1} },
	"limiters": func(_ *bulk, name string) (Op, Message) {
		return OpTake, &Take{Name: name, Limit: Limit{1, second, 9}, N: 1}
	},
	"buckets": func(_ *bulk, name string) (Op, Message) {
		return OpTake, &Take{Name: "l", Limit: Limit{1, second, 9}, Key: name, N: 1, Want: 1, Lease: second}
	},
	"sessions": func(_ *bulk, name string) (Op, Message) {
		return OpOpenSession, &OpenSession{Node: name, TTL: second}
	},
}

// fill returns the first refusal.
func (c *bulk) fill(filler string) Result {
	for i := 0; ; i++ {
		op, body := fillers[filler](c, tableName(i))
		if r := c.try(c.owner, op, body); r.Code != OK {
			return r
		}
	}
}

func liveHeap() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

const testMemory = 4 << 20

func TestEveryTableStopsAtTheMemoryLimitAndTheHeapIsWithinIt(t *testing.T) {
	for _, filler := range sortedKeys(fillers) {
		t.Run(filler, func(t *testing.T) {
			before := liveHeap()
			c := newBulk(t, Bounds{Memory: testMemory})
			r := c.fill(filler)
			heap, counted := float64(liveHeap())-float64(before), float64(c.m.memory())
			require.Equal(t, Full, r.Code)
			require.Contains(t, r.Exhausted(), `"memory_bytes"`)
			require.LessOrEqual(t, c.m.memory(), uint64(testMemory))
			require.Greater(t, c.m.memory(), uint64(testMemory*7/10))
			t.Logf("heap/counted = %.2f", heap/counted)
			require.Less(t, heap, counted*1.05)
			require.Greater(t, heap, counted/4)
		})
	}
}

func TestAFullStateStillDeletesUnlocksFinishesAndRenews(t *testing.T) {
	c := newBulk(t, Bounds{Memory: testMemory})
	c.submit(TaskSpec{})
	c.submit(TaskSpec{Unique: "u"})
	require.Equal(t, Full, c.fill("large_keys").Code)
	require.Equal(t, Full, c.fill("counters").Code)
	require.Equal(t, Full, c.try(c.other, OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{{}}}).Code)

	// Locks have a share of their own, and what adds nothing is not refused.
	c.do(c.other, OpAcquire, &Acquire{Space: SpaceLock, Name: "l"})
	hold := c.seq
	require.Equal(t, Full, c.fill("locks").Code)
	c.submit(TaskSpec{Unique: "u"})
	c.put(KeyOp{Key: tableName(0), Value: make([]byte, 70_000)})
	c.do(c.other, OpAdd, &Add{Name: tableName(0), Delta: 1})

	// All that frees memory works even far above the limit.
	c.do(c.other, OpBounds, &Bounds{Memory: testMemory / 2})
	s := SessionID(c.do(0, OpOpenSession, &OpenSession{Node: "new", TTL: second}).N)
	c.do(0, OpKeepAlive, &KeepAlive{Sessions: []SessionID{s}})
	c.do(c.other, OpRelease, &Release{SpaceLock, "l", hold, 1})
	c.do(s, OpQueue, &Declaration{QueueSettings: QueueSettings{Queue: "q"}, Worker: true})
	c.do(s, OpWant, &Want{Queue: "q", N: 1})
	c.do(s, OpFinish, &Finish{Queue: "q", Ends: []End{{ID: firstTask, Claim: 1, How: EndDone, Result: tableValue}}})
	require.Equal(t, tableValue, c.m.tasks.byID.at(firstTask).more.value)
	for i := range c.keys() {
		c.do(s, OpTxn, &Txn{Ops: []KeyOp{{Kind: KeyDelete, Key: tableName(i)}}})
	}
	c.put(KeyOp{Key: "again"})
	require.LessOrEqual(t, c.m.memory(), uint64(testMemory/2))
}

func TestWhatTasksReportStaysWithinTheMemoryLimit(t *testing.T) {
	large := make([]byte, 20_000)
	for _, end := range []End{
		{How: EndDone, Result: large}, {How: EndDead, Result: large, Checkpoint: large, Err: string(large)},
		{How: EndRetry, Delay: second, Checkpoint: large, Err: string(large)}, {How: EndCheckpoint, Checkpoint: large},
	} {
		t.Run(fmt.Sprint(end.How), func(t *testing.T) {
			before := liveHeap()
			c := newBulk(t, Bounds{Memory: testMemory})
			const queues, each = 10, 100
			for q := range queues {
				c.do(c.owner, OpWant, &Want{Queue: fmt.Sprint(q), N: each})
				c.do(c.other, OpSubmit, &Submit{Queue: fmt.Sprint(q), Tasks: make([]TaskSpec, each)})
			}
			require.Equal(t, Full, c.fill("large_keys").Code)
			for i := range queues * each {
				end.ID, end.Claim = TaskID(firstTask+i), Token(i+1)
				require.Equal(t, []byte{0}, c.do(c.owner, OpFinish, &Finish{Queue: fmt.Sprint(i / each), Ends: []End{end}}).Body)
			}
			require.Less(t, float64(liveHeap())-float64(before), float64(testMemory))
			require.LessOrEqual(t, c.m.memory(), uint64(testMemory))
		})
	}
}

func TestARestoreKeepsAMemoryLimitThatWasSet(t *testing.T) {
	backup, err := Backup(newBulk(t, Bounds{Memory: 1 << 30}).m.Encode())
	require.NoError(t, err)
	for set, want := range map[uint64]uint64{0: 1 << 30, testMemory: testMemory} {
		c := newBulk(t, Bounds{Memory: set})
		for piece := range Pieces(backup) {
			c.do(c.owner, OpRestore, piece)
		}
		require.Equal(t, want, c.m.limit.Memory)
		require.Equal(t, Full, c.try(c.owner, OpRestore, &Restore{Size: want + 1}).Code)
	}
}

// withDeadLetters returns a state whose dead letters take half of testMemory.
func withDeadLetters(t *testing.T) (c *bulk, letters uint64) {
	c, letters = newBulk(t, Bounds{}), 100
	c.do(c.owner, OpWant, &Want{Queue: "q", N: letters})
	for i := range letters {
		c.submit(TaskSpec{Payload: make([]byte, testMemory/2/letters)})
		c.do(c.owner, OpFinish, &Finish{Queue: "q", Ends: []End{{ID: TaskID(firstTask + i), Claim: Token(i + 1), How: EndDead}}})
	}
	require.Equal(t, letters, c.m.tasks.pools[letterPool].tasks)
	return c, letters
}

func (c *bulk) restoreFrom(t *testing.T, other *bulk) (last Result) {
	backup, err := Backup(other.m.Encode())
	require.NoError(t, err)
	for piece := range Pieces(backup) {
		if last = c.try(c.owner, OpRestore, piece); last.Code != OK {
			break
		}
	}
	return last
}

func TestNoDeadLetterIsDroppedForMemory(t *testing.T) {
	c, letters := withDeadLetters(t)
	smaller := newBulk(t, Bounds{Memory: testMemory})
	require.Equal(t, OK, smaller.restoreFrom(t, c).Code)
	c.do(c.owner, OpBounds, &Bounds{Memory: testMemory / 4})
	for _, c := range []*bulk{c, smaller} {
		c.do(c.owner, OpWant, &Want{Queue: "q", N: 1})
		require.Equal(t, letters, c.m.tasks.pools[letterPool].tasks)
	}
	require.Equal(t, Full, c.try(c.owner, OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{{}}}).Code)
}

func TestABackupIsRestoredOnlyIfItsStateFits(t *testing.T) {
	full := newBulk(t, Bounds{Memory: testMemory})
	require.False(t, full.m.boundUsage()[0].Full)
	full.fill("counters")
	full.fill("fences")
	require.True(t, full.m.boundUsage()[0].Full)
	require.Less(t, len(full.m.Encode()), testMemory/2, "the file alone would fit")

	smaller := newBulk(t, Bounds{Memory: testMemory / 2})
	require.Contains(t, smaller.restoreFrom(t, full).Exhausted(), `the backup needs more (limit "memory_bytes"`)
	require.Empty(t, smaller.m.counters.values)
	require.Equal(t, OK, newBulk(t, Bounds{Memory: testMemory}).restoreFrom(t, full).Code)
}

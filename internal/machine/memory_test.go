package machine

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// fillers each return a command that makes one table larger.
var fillers = map[string]func(c *bulk, name string) (command.Op, command.Message){
	"small_keys": func(c *bulk, name string) (command.Op, command.Message) {
		return command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: name, Value: tableValue[:9], Session: c.owner, TTL: 3600 * second}}}
	},
	"large_keys": func(_ *bulk, name string) (command.Op, command.Message) {
		return command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: name, Value: make([]byte, 70_000)}}}
	},
	"tasks": func(*bulk, string) (command.Op, command.Message) {
		return command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: tableValue, Delay: second}}}
	},
	"keyed_tasks": func(_ *bulk, name string) (command.Op, command.Message) {
		name = strings.Repeat(name, 10)
		return command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Unique: name, OrderKey: name, FairKey: name, Window: second}}}
	},
	"queues": func(_ *bulk, name string) (command.Op, command.Message) {
		return command.OpSubmit, &command.Submit{Queue: name, Tasks: []command.TaskSpec{{Needs: []string{name}}}}
	},
	"workers": func(_ *bulk, name string) (command.Op, command.Message) {
		return command.OpWant, &command.Want{Queue: name, N: 1}
	},
	"schedules": func(_ *bulk, name string) (command.Op, command.Message) {
		return command.OpCron, &command.Cron{Queue: "q", Name: name, New: true}
	},
	"locks": func(_ *bulk, name string) (command.Op, command.Message) {
		return command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name, Label: name, MaxHold: second}
	},
	"counters": func(_ *bulk, name string) (command.Op, command.Message) {
		return command.OpAdd, &command.Add{Name: name, Delta: 1}
	},
	"id_counters": func(_ *bulk, name string) (command.Op, command.Message) {
		return command.OpIDBlock, &command.IDBlock{Name: strings.Repeat(name, 9), Size: 1}
	},
	"fences": func(_ *bulk, name string) (command.Op, command.Message) {
		return command.OpAdmit, &command.Admit{Name: name, Token: 1}
	},
	"limiters": func(_ *bulk, name string) (command.Op, command.Message) {
		return command.OpTake, &command.Take{Name: name, Limit: command.Limit{Tokens: 1, Span: second, Burst: 9}, N: 1}
	},
	"buckets": func(_ *bulk, name string) (command.Op, command.Message) {
		return command.OpTake, &command.Take{Name: "l", Limit: command.Limit{Tokens: 1, Span: second, Burst: 9}, Key: name, N: 1, Want: 1, Lease: second}
	},
	"sessions": func(_ *bulk, name string) (command.Op, command.Message) {
		return command.OpOpenSession, &command.OpenSession{Node: name, TTL: second}
	},
}

// fill returns the first refusal.
func (c *bulk) fill(filler string) command.Result {
	for i := 0; ; i++ {
		op, body := fillers[filler](c, tableName(i))
		if r := c.try(c.owner, op, body); r.Code != command.OK {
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
	testsize.Large(t)
	for _, filler := range table.SortedKeys(fillers) {
		t.Run(filler, func(t *testing.T) {
			before := liveHeap()
			c := newBulk(t, command.Bounds{Memory: testMemory})
			r := c.fill(filler)
			heap, counted := float64(liveHeap())-float64(before), float64(c.m.memory())
			require.Equal(t, command.Full, r.Code)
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
	c := newBulk(t, command.Bounds{Memory: testMemory})
	c.submit(command.TaskSpec{})
	c.submit(command.TaskSpec{Unique: "u"})
	require.Equal(t, command.Full, c.fill("large_keys").Code)
	require.Equal(t, command.Full, c.fill("counters").Code)
	require.Equal(t, command.Full, c.try(c.other, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{}}}).Code)

	// Locks have a share of their own, and what adds nothing is not refused.
	c.do(c.other, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "l"})
	hold := c.seq
	require.Equal(t, command.Full, c.fill("locks").Code)
	c.submit(command.TaskSpec{Unique: "u"})
	c.put(command.KeyOp{Key: tableName(0), Value: make([]byte, 70_000)})
	c.do(c.other, command.OpAdd, &command.Add{Name: tableName(0), Delta: 1})

	// All that frees memory works even far above the limit.
	c.do(c.other, command.OpBounds, &command.Bounds{Memory: testMemory / 2})
	s := command.SessionID(c.do(0, command.OpOpenSession, &command.OpenSession{Node: "new", TTL: second}).N)
	c.do(0, command.OpKeepAlive, &command.KeepAlive{Sessions: []command.SessionID{s}})
	c.do(c.other, command.OpRelease, &command.Release{Space: command.SpaceLock, Name: "l", Target: hold, Token: 1})
	c.do(s, command.OpQueue, &command.Declaration{Queue: "q", Worker: true})
	c.do(s, command.OpWant, &command.Want{Queue: "q", N: 1})
	c.do(s, command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: firstTask, Claim: 1, How: command.EndDone, Result: tableValue}}})
	require.Equal(t, tableValue, taskOf(t, c.m, firstTask).Value)
	for i := range c.keys() {
		c.do(s, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyDelete, Key: tableName(i)}}})
	}
	c.put(command.KeyOp{Key: "again"})
	require.LessOrEqual(t, c.m.memory(), uint64(testMemory/2))
}

func TestWhatTasksReportStaysWithinTheMemoryLimit(t *testing.T) {
	testsize.Large(t)
	large := make([]byte, 20_000)
	for _, end := range []command.End{
		{How: command.EndDone, Result: large}, {How: command.EndDead, Result: large, Checkpoint: large, Err: string(large)},
		{How: command.EndRetry, Delay: second, Checkpoint: large, Err: string(large)}, {How: command.EndCheckpoint, Checkpoint: large},
	} {
		t.Run(fmt.Sprint(end.How), func(t *testing.T) {
			before := liveHeap()
			c := newBulk(t, command.Bounds{Memory: testMemory})
			const queues, each = 10, 100
			for q := range queues {
				c.do(c.owner, command.OpWant, &command.Want{Queue: fmt.Sprint(q), N: each})
				c.do(c.other, command.OpSubmit, &command.Submit{Queue: fmt.Sprint(q), Tasks: make([]command.TaskSpec, each)})
			}
			require.Equal(t, command.Full, c.fill("large_keys").Code)
			for i := range queues * each {
				end.ID, end.Claim = command.TaskID(firstTask+i), command.Token(i+1)
				require.Equal(t, []byte{0}, c.do(c.owner, command.OpFinish, &command.Finish{Queue: fmt.Sprint(i / each), Ends: []command.End{end}}).Body)
			}
			require.Less(t, float64(liveHeap())-float64(before), float64(testMemory))
			require.LessOrEqual(t, c.m.memory(), uint64(testMemory))
		})
	}
}

func TestARestoreKeepsAMemoryLimitThatWasSet(t *testing.T) {
	backup, err := Backup(newBulk(t, command.Bounds{Memory: 1 << 30}).m.Encode())
	require.NoError(t, err)
	for set, want := range map[uint64]uint64{0: 1 << 30, testMemory: testMemory} {
		c := newBulk(t, command.Bounds{Memory: set})
		for piece := range Pieces(backup) {
			c.do(c.owner, command.OpRestore, piece)
		}
		require.Equal(t, want, c.m.limit.Memory)
		require.Equal(t, command.Full, c.try(c.owner, command.OpRestore, &command.Restore{Size: want + 1}).Code)
	}
}

// withDeadLetters returns a state whose dead letters take half of testMemory.
func withDeadLetters(t *testing.T) (c *bulk, letters uint64) {
	c, letters = newBulk(t, command.Bounds{}), 100
	c.do(c.owner, command.OpWant, &command.Want{Queue: "q", N: letters})
	for i := range letters {
		c.submit(command.TaskSpec{Payload: make([]byte, testMemory/2/letters)})
		c.do(c.owner, command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: command.TaskID(firstTask + i), Claim: command.Token(i + 1), How: command.EndDead}}})
	}
	require.Equal(t, letters, c.stats().Dead)
	return c, letters
}

func (c *bulk) restoreFrom(t *testing.T, other *bulk) (last command.Result) {
	backup, err := Backup(other.m.Encode())
	require.NoError(t, err)
	for piece := range Pieces(backup) {
		if last = c.try(c.owner, command.OpRestore, piece); last.Code != command.OK {
			break
		}
	}
	return last
}

func TestNoDeadLetterIsDroppedForMemory(t *testing.T) {
	c, letters := withDeadLetters(t)
	smaller := newBulk(t, command.Bounds{Memory: testMemory})
	require.Equal(t, command.OK, smaller.restoreFrom(t, c).Code)
	c.do(c.owner, command.OpBounds, &command.Bounds{Memory: testMemory / 4})
	for _, c := range []*bulk{c, smaller} {
		c.do(c.owner, command.OpWant, &command.Want{Queue: "q", N: 1})
		require.Equal(t, letters, c.stats().Dead)
	}
	require.Equal(t, command.Full, c.try(c.owner, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{}}}).Code)
}

func TestABackupIsRestoredOnlyIfItsStateFits(t *testing.T) {
	testsize.Large(t)
	full := newBulk(t, command.Bounds{Memory: testMemory})
	require.False(t, full.m.boundUsage()[0].Full)
	full.fill("counters")
	full.fill("fences")
	require.True(t, full.m.boundUsage()[0].Full)
	require.Less(t, len(full.m.Encode()), testMemory/2, "the file alone would fit")

	smaller := newBulk(t, command.Bounds{Memory: testMemory / 2})
	require.Contains(t, smaller.restoreFrom(t, full).Exhausted(), `the backup needs more (limit "memory_bytes"`)
	require.Empty(t, smaller.m.counters.values)
	require.Equal(t, command.OK, newBulk(t, command.Bounds{Memory: testMemory}).restoreFrom(t, full).Code)
}

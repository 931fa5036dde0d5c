package machine

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

func (c *bulk) onceUsage() command.BoundUsage {
	all := c.m.boundUsage()
	return all[slices.IndexFunc(all, func(b command.BoundUsage) bool { return b.Name == "once_key_seconds" })]
}

// fillOnceKeys makes 100 calls a second until one is refused.
func (c *bulk) fillOnceKeys(suffix string) (n int, refusal command.Result) {
	for ; ; n++ {
		c.clock += second / 100
		if r := c.visit(ordinary, n, suffix); r.Code != command.OK {
			return n, r
		}
	}
}

// tickAfter lets time pass, and works off what is due.
func (c *bulk) tickAfter(d time.Duration) {
	c.do(0, command.OpKeepAlive, &command.KeepAlive{Sessions: []command.SessionID{c.owner}})
	c.clock += uint64(d)
	for due, some := uint64(0), true; some && due <= c.clock; due, some = c.m.NextDue() {
		c.do(0, command.OpTick, &command.KeepAlive{})
	}
}

func TestAFloodOfOnceKeysIsRefusedAndStopsNothingElse(t *testing.T) {
	for _, suffix := range []string{"", command.RequestSuffix} {
		c := newReserveBulk(t, version.WholeOnceWindow)
		require.False(t, c.onceUsage().Full)
		n, refusal := c.fillOnceKeys(suffix)
		require.Equal(t, command.KeysFull, refusal.Code)
		require.Contains(t, string(refusal.Body), `"once_key_seconds"`)
		require.Greater(t, c.m.memory(), uint64(testMemory*65/100))
		require.True(t, c.onceUsage().Full)

		require.Equal(t, command.OK, c.visit(ordinary, 0, suffix).Code)
		require.Equal(t, n, c.visits(), "the oldest is remembered")
		require.Equal(t, command.OK, c.visit(ordinary, -1, command.AutomaticSuffix).Code)
		require.Equal(t, command.OK, c.visit(forWork, -2, suffix).Code)
		require.Greater(t, c.admitted(ordinary, "tasks"), 100)
		require.Positive(t, c.admitted(ordinary, "small_keys"))
		require.NoError(t, c.m.Check())
	}
}

func TestABacklogDoesNotStopOnceKeysBeforeOtherData(t *testing.T) {
	c := newReserveBulk(t, version.WholeOnceWindow)
	id := 0
	for ; !c.m.onceResultsAreLarge(); id++ {
		c.visit(ordinary, -1-id, "")
	}
	c.admitted(ordinary, "tasks")

	_, refusal := c.fillOnceKeys("")
	require.Equal(t, command.KeysFull, refusal.Code)
	require.Zero(t, c.admitted(ordinary, "small_keys"))
}

func TestDeletesWithOnceKeysCannotFillTheMemory(t *testing.T) {
	c := newReserveBulk(t, version.WholeOnceWindow)
	remove := &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyDelete, Key: "k"}}}
	for id := 0; c.send(command.Cmd{Once: command.OnceKey{Key: fmt.Sprint(id)}}, command.OpTxn, remove).Code == command.OK; id++ {
		require.Less(t, c.m.memory(), uint64(testMemory*72/100))
	}
	require.Equal(t, command.OK, c.send(ordinary, command.OpTxn, remove).Code)
}

func TestAShorterWindowFreesTheMemoryWithoutFurtherCalls(t *testing.T) {
	c := newReserveBulk(t, version.WholeOnceWindow)
	n, _ := c.fillOnceKeys("")
	c.tickAfter(10 * time.Minute)
	require.Equal(t, n, c.m.onceKeys.Window.Len())
	require.InDelta(t, 600+n/100, c.onceUsage().Used, 1)

	c.do(c.other, command.OpBounds, &command.Bounds{OnceSeconds: 300})
	c.tickAfter(time.Second)
	require.Zero(t, c.m.onceKeys.Window.Memory())
	require.False(t, c.onceUsage().Full)
}

func TestOnceKeysKeepTheirHourAcrossAnUpgradeAndARestore(t *testing.T) {
	const older = version.WholeOnceWindow - 1
	for name, change := range map[string]func(c *bulk) *bulk{
		"upgrade": func(c *bulk) *bulk {
			c.do(0, command.OpVersion, &command.SetVersion{To: version.WholeOnceWindow})
			return c
		},
		"restore of the older version": func(c *bulk) *bulk {
			other := newReserveBulk(t, version.WholeOnceWindow)
			other.clock = c.clock
			require.Equal(t, command.OK, other.restoreFrom(t, c).Code)
			return other
		},
		"restore of this version": func(c *bulk) *bulk {
			c.do(0, command.OpVersion, &command.SetVersion{To: version.WholeOnceWindow})
			require.Equal(t, command.OK, c.restoreFrom(t, c).Code)
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newReserveBulk(t, older)
			suffixes := []string{"", command.RequestSuffix, command.AutomaticSuffix}
			visitAll := func() {
				for id, suffix := range suffixes {
					require.Equal(t, command.OK, c.visit(ordinary, id, suffix).Code)
				}
			}
			c.visit(ordinary, -1, "")
			c.do(c.owner, command.OpDelete, &command.Delete{Kind: command.RecordCounter, Name: "visits"})
			visitAll()
			c.tickAfter(30 * time.Minute)

			c = change(c)
			loaded := New()
			require.NoError(t, loaded.Restore(c.m.Encode()))
			require.Equal(t, c.m.memory(), loaded.memory())
			c.m = loaded

			c.tickAfter(29 * time.Minute)
			visitAll()
			require.Equal(t, 3, c.visits())
			c.visit(ordinary, -1, "")
			require.Equal(t, 4, c.visits(), "a void result stays void")

			c.tickAfter(2 * time.Minute)
			visitAll()
			require.Equal(t, 7, c.visits())
		})
	}
}

func TestARepeatedTransactionGetsWhatItsCallerNeeds(t *testing.T) {
	r := newTimedRig(t, version.WholeOnceWindow)
	txn := &command.Txn{
		Ops: []command.KeyOp{
			{Kind: command.KeyPut, Key: "a", Value: []byte("old")}, {Kind: command.KeyPut, Key: "a", WantOld: true}, {Kind: command.KeyAppend, Key: "dir/"},
		},
		Submits: []command.Submit{{Queue: "q", Tasks: []command.TaskSpec{{}}}},
	}
	var answers [2]command.TxnAnswer
	for i := range answers {
		r.seq++
		res := r.apply(command.Cmd{Session: r.session, Seq: r.seq, Op: command.OpTxn, Once: command.OnceKey{Key: "k"}}, txn)
		require.NoError(t, command.Decode(res.Body, &answers[i]))
	}
	answers[0].Done[0].Key, answers[0].Done[1].Key = "", ""
	require.Equal(t, answers[0], answers[1])
}

func TestAContainerOf1GiBSustains1000OnceKeysASecond(t *testing.T) {
	testsize.Large(t)
	const derivedLimit, calls, perEntry = (1024 - 128) << 20 * 65 / 100, 60_000, 20
	key := strings.Repeat("k", 40)
	put := []command.KeyOp{{Kind: command.KeyPut, Key: key}}
	for name, call := range map[string]struct {
		op   command.Op
		body command.Message
	}{
		"add":    {command.OpAdd, &command.Add{Name: key, Delta: 1999}},
		"put":    {command.OpTxn, &command.Txn{Ops: put}},
		"update": {command.OpTxn, &command.Txn{Ops: put, Checks: []command.Check{{Key: "absent"}}}},
		"take":   {command.OpTake, &command.Take{Name: key, Limit: command.Limit{Tokens: 1e6, Span: second, Burst: 1e6}, N: 1}},
		"submit": {command.OpSubmit, &command.Submit{Queue: key, Tasks: []command.TaskSpec{{Unique: key}}}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newBulk(t, command.Bounds{Events: 1})
			c.do(0, command.OpVersion, &command.SetVersion{To: version.WholeOnceWindow})
			c.m.Incarnation, c.m.LastRev = 1<<14, 1<<62 // the longest numbers
			body, before := command.Encode(call.body), liveHeap()
			for id := range calls {
				c.seq++
				once := command.OnceKey{Key: fmt.Sprint(key, id), Digest: make([]byte, 16)}
				c.cmds = append(c.cmds, command.Encode(&command.Cmd{Session: c.other, Seq: c.seq, Floor: c.seq, Op: call.op, Body: body, Once: once}))
				if len(c.cmds) == perEntry {
					c.clock += second * perEntry / 1000
					c.apply()
				}
			}
			require.Equal(t, calls, c.m.onceKeys.Window.Len())

			heap, counted := (float64(liveHeap())-float64(before))/calls, float64(c.m.onceKeys.Window.Memory())/calls
			rate := float64(derivedLimit/command.MemoryParts*onceParts[command.NoHeadroom]) / counted / command.MostOnceSeconds
			t.Logf("%.0f bytes counted, %.0f on the heap, %d in a snapshot: %.0f calls a second", counted, heap, len(c.m.Encode())/calls, rate)
			require.Less(t, heap, counted*1.05)
			require.Greater(t, rate, 1000.0)
			runtime.KeepAlive(c)
		})
	}
}

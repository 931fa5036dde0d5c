package machine

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

var backlogSeeds = flag.Int("backlog-seeds", 4, "random histories of TestASnapshotKeepsTheBacklog")

// With a slice of one record nearly everything goes through the backlog. A machine that is restored
// from a snapshot now and then must do the same work in the same entries.
func TestASnapshotKeepsTheBacklog(t *testing.T) {
	testsize.Large(t)
	seen := map[string]int{}
	for seed := range uint64(*backlogSeeds) {
		c := newChance(t, seed)
		c.m.migrate(version.Second, 0, 0)
		twin := New()
		for step := range 300 {
			entry := c.entry()
			if c.IntN(4) == 0 {
				entry = c.bulkEntry()
			}
			if c.m.limit.Slice != 1 || c.m.applied != twin.applied || c.IntN(8) == 0 {
				c.m.limit.Slice = 1
				twin = New()
				require.NoError(t, twin.Restore(c.m.Encode()), "seed %d, step %d", seed, step)
			}
			out, err := twin.Apply(twin.applied+1, 1, entry)
			require.NoError(t, err)
			require.Equal(t, c.apply(entry), out, "seed %d, step %d", seed, step)
			require.NoError(t, c.m.Check(), "seed %d, step %d", seed, step)
			require.Equal(t, c.m.Digest(), twin.Digest(), "seed %d, step %d", seed, step)
			require.Equal(t, c.m.memory(), twin.memory(), "seed %d, step %d", seed, step)
			noteBacklog(t, c.m, seen)
		}
		for n := 0; hasBacklog(c.m); n++ {
			require.Less(t, n, 1000, "seed %d: ticks do not end the backlog", seed)
			c.apply(command.AppendEntry(nil, command.Stamp{Clock: c.clock, Wall: int64(c.clock)}, [][]byte{command.Encode(&command.Cmd{Op: command.OpTick})}))
		}
	}
	t.Log(seen)
	for _, kind := range []string{"requests", "claims", "keys", "outcomes", "buckets", "alarms", "handovers", "abandoned waits", "runs", "restarts"} {
		require.Positive(t, seen[kind], "no backlog of %s came up", kind)
	}
}

// bulkEntry gives one session several keys, tasks, buckets and locks, which are to end together.
// It may apply that entry itself, and return the one that ends them.
func (c *chance) bulkEntry() []byte {
	s := c.m.sessions.open(c.session())
	if s == nil {
		return c.entry()
	}
	var cmds [][]byte
	add := func(op command.Op, body command.Message) {
		c.seqs[s.ID] = max(c.seqs[s.ID], command.Sequences(s.Boot)) + 1
		cmds = append(cmds, command.Encode(&command.Cmd{Session: s.ID, Seq: c.seqs[s.ID], Floor: c.seqs[s.ID], Op: op, Body: command.Encode(body)}))
	}
	var first command.TaskID
	kind, delay := c.IntN(7), c.duration()
	if s.seal != "" { // it takes no tasks, and may be resumed below
		kind = 2
	}
	entry := func() []byte {
		return command.AppendEntry(nil, command.Stamp{Clock: c.clock, Wall: int64(c.clock)}, cmds)
	}
	if kind == 3 { // a predecessor that is sure to be unfinished
		add(command.OpSubmit, &command.Submit{Queue: "a", Tasks: []command.TaskSpec{{Delay: 3600 * second}}})
		c.apply(entry())
		cmds, first = nil, command.TaskID(c.m.WithIncarnation(c.m.IDs))
		if c.m.QueueOf(first) == "" {
			first = 0
		}
	}
	for i := range 12 {
		name := fmt.Sprint(c.name(), i)[:1+c.IntN(2)]
		switch spec := (command.TaskSpec{Delay: delay, Deadline: c.duration(), Unique: name, Window: delay}); {
		case kind == 0:
			add(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: name, Session: s.ID, TTL: delay}}})
		case kind == 1:
			add(command.OpTake, &command.Take{Name: "a", Limit: command.Limit{Tokens: 1 + uint64(i/11), Span: 5 * second, Burst: 20}, Key: name, N: 5, Policy: command.LimitAdopt})
		case kind == 2:
			add(command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name, MaxHold: delay})
		case kind == 6: // sessions of one directory, and then its next boot
			open := &command.OpenSession{Node: "a", TTL: 3600 * second, Origin: 77, Boot: c.m.applied + uint64(i/11), Nonce: uint64(i)}
			cmds = append(cmds, command.Encode(&command.Cmd{Op: command.OpOpenSession, Body: command.Encode(open)}))
		case kind == 5:
			add(command.OpAcquire, &command.Acquire{Space: command.SpaceFence, Name: c.name(), Score: c.clock + uint64(1+i/4)})
		case kind == 3 && first != 0:
			add(command.OpSubmit, &command.Submit{Queue: "a", Tasks: []command.TaskSpec{{After: []command.TaskID{first}}}})
		case kind == 4 && i%2 == 0: // ready tasks, which no other worker or setting keeps from this session
			own := fmt.Sprint("own", s.ID)
			add(command.OpSubmit, &command.Submit{Queue: own, Tasks: []command.TaskSpec{{}}})
			add(command.OpWant, &command.Want{Queue: own, N: 5})
		default:
			add(command.OpSubmit, &command.Submit{Queue: "a", Tasks: []command.TaskSpec{spec}})
			add(command.OpWant, &command.Want{Queue: "a", N: 5})
		}
	}
	if c.IntN(3) == 0 {
		return entry()
	}
	c.apply(entry()) // in one entry, these commands would pay for the cleanup
	switch cmds = nil; {
	case s.seal != "" && c.IntN(3) == 0:
		add(command.OpSuspend, &command.Suspend{})
	case s.seal != "":
		resume := &command.Resume{Session: s.ID, Node: "a"}
		c.fit(nil, resume)
		cmds = [][]byte{command.Encode(&command.Cmd{Op: command.OpResume, Body: command.Encode(resume)})}
	case kind == 3 && first != 0:
		add(command.OpCancelTask, &command.CancelTask{ID: first})
	default:
		add(command.OpCloseSession, &command.CloseSession{Lost: c.IntN(2) == 0})
	}
	return entry()
}

func hasBacklog(m *Machine) bool {
	due, some := m.NextDue()
	return some && due <= m.clock
}

func noteBacklog(t *testing.T, m *Machine, seen map[string]int) {
	for _, s := range m.sessions.remains.turns {
		seen["requests"] += s.CountRequests()
		seen["claims"] += m.tasks.CountClaims(s.ID, 1)
		seen["runs"] += m.fences.CountRuns(s.ID)
		seen["keys"] += len(m.keys.of(s.ID, 1))
	}
	seen["restarts"] += len(m.sessions.restarted)
	if m.locks.HandingOver() {
		seen["handovers"]++
	}
	for _, s := range m.sessions.deadlines {
		if s.Abandoning() {
			seen["abandoned waits"]++
		}
	}
	seen["buckets"] += m.limits.Outdated()
	all := listTasks(t, m)
	finished := map[command.TaskID]bool{}
	for _, x := range all {
		finished[x.ID] = x.Details.Ended != 0
		if slices.ContainsFunc(x.Details.Wait.Tasks, func(id command.TaskID) bool { return finished[id] }) {
			seen["outcomes"]++
		}
		if x.State == "scheduled" && x.Details.Next == 0 {
			seen["alarms"]++
		}
	}
}

package machine

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

var packingSeeds = flag.Uint64("packing.seeds", 16, "number of seeds of TestPackingIsOnlyALayout")

func packAtOnce(m *Machine) {
	m.tasks.Store().SetDelay(0)
	m.tasks.Pack()
}

func packNever(m *Machine) { m.tasks.Store().SetDelay(math.MaxInt) }

func packedTasks(m *Machine) int { return m.tasks.Store().Packed() }

// The swarm compares the answers and events of a machine that packs every task at once, and of a twin that packs none.
func TestPackingIsOnlyALayout(t *testing.T) {
	testsize.Large(t)
	t.Parallel()

	packed := 0
	for seed := range *packingSeeds {
		g := newSwarm(seed)
		g.ops = append(g.ops, command.OpSubmit, command.OpSubmit, command.OpWant, command.OpFinish)
		c := &layoutComparison{swarmRun: &g.swarmRun, random: rand.New(rand.NewPCG(seed, 2))}
		g.beforeEntry = c.compare

		failure := swarmCatch(func() {
			g.play(uint64(startVersion(seed)))
			for c.stepView != nil {
				c.advanceView()
			}
		})
		require.Empty(t, failure, "seed %d", seed)
		packed += c.packed
	}
	require.Greater(t, packed, 50*int(*packingSeeds), "hardly a task was packed")
}

type layoutComparison struct {
	*swarmRun
	random   *rand.Rand
	packed   int                     // summed over the entries
	stepView func() (struct{}, bool) // nil while no view is open
}

func (c *layoutComparison) compare() {
	state := c.twin.Encode()
	if c.random.IntN(20) == 0 {
		swarmMust("restore", c.m.Restore(state))
	}
	packAtOnce(c.m)
	packNever(c.twin)
	packed := packedTasks(c.m)
	c.packed += packed

	swarmSame("packed tasks of the twin", 0, packedTasks(c.twin))
	swarmSameState("packing changes the snapshot", state, c.m.Encode())
	swarmSame("packing changes the estimate of memory", c.twin.Size(), c.m.Size())

	var answers [2][]command.Result
	var readers sync.WaitGroup
	for i := range answers {
		readers.Go(func() { answers[i] = askAboutTasks(c.m, swarmNames) })
	}
	readers.Wait()
	swarmSame("packing changes an answer", askAboutTasks(c.twin, swarmNames), answers[0])
	swarmSame("a query has unpacked a task", packed, packedTasks(c.m))

	if c.stepView == nil {
		c.openView(state)
	}
	for n := c.random.IntN(40); n > 0 && c.stepView != nil; n-- {
		c.advanceView()
	}
}

// openView begins a snapshot that pauses after each record, so that it spans many entries.
func (c *layoutComparison) openView(want []byte) {
	view := c.m.Freeze()
	view.SliceRecords = 1
	c.stepView, _ = iter.Pull(func(yield func(struct{}) bool) {
		var got []byte
		collect := func(b []byte) error { got = append(got, b...); return nil }
		swarmMust("view", view.Encode(pauses(func() { yield(struct{}{}) }), func(int64) error { return nil }, collect))
		swarmSameState("missed write barrier", want, got)
	})
}

func (c *layoutComparison) advanceView() {
	if _, more := c.stepView(); !more {
		c.stepView = nil
	}
}

// askAboutTasks reads the first pages of the queues in every way.
func askAboutTasks(m *Machine, queues []string) (all []command.Result) {
	filter := command.TaskFilter{States: 1<<command.NumStates - 2}
	for _, name := range queues {
		for _, kind := range []command.QueryKind{
			command.QueryTasks, command.QueryNewestTasks, command.QueryEnds, command.QueryStats, command.QueryFairKeys,
		} {
			all = append(all, m.Query(&command.Query{Kind: kind, Name: name, Filter: filter}))
		}
	}
	for _, states := range []uint64{1 << command.StateReady, 1 << command.StateScheduled, 1 << command.StateDead, command.ExpiredTasks} {
		filter.States = states
		all = append(all, m.Query(&command.Query{Kind: command.QueryTasks, Name: queues[0], Filter: filter}))
	}
	return append(all, m.Query(&command.Query{Kind: command.QueryQueues}))
}

// backlogKind is a way in which the tasks of a backlog differ from plain ones.
type backlogKind struct {
	name   string
	change func(s *command.TaskSpec, i int)
	queues int  // that fill at once; 0 is one
	dead   bool // each task fails its only attempt
}

func scattered(i int) string { return fmt.Sprintf("order/%016x", uint64(i)*0x9e3779b97f4a7c15) }

func jitter(i int) uint64 { return 600*second + uint64(i)*0x9e3779b97f4a7c15%(600*second) }

var backlogKinds = []backlogKind{
	{name: "plain", change: func(*command.TaskSpec, int) {}},
	{name: "1kB", change: func(s *command.TaskSpec, i int) { s.Payload = fmt.Appendf(nil, "%01000d", i) }},
	{name: "mixed", queues: 7, change: func(s *command.TaskSpec, i int) {
		s.Priority, s.Carry, s.Own.Attempts = uint8(i%3), fmt.Sprintf("traceparent=00-%032x-%016x-01", i, i), 3
	}},
	{name: "unique", change: func(s *command.TaskSpec, i int) { s.Unique = scattered(i) }},
	{name: "window", change: func(s *command.TaskSpec, i int) { s.Unique, s.Window = scattered(i), jitter(i) }},
	{name: "fair", change: func(s *command.TaskSpec, i int) { s.FairKey = fmt.Sprint("tenant-", i%1000) }},
	{name: "ordered", change: func(s *command.TaskSpec, i int) { s.OrderKey = fmt.Sprint("account-", i%200) }},
	{name: "delayed", change: func(s *command.TaskSpec, i int) { s.Delay = jitter(i) }},
	{name: "dead", dead: true, change: func(*command.TaskSpec, int) {}},
	{name: "dead-keyed", dead: true, change: func(s *command.TaskSpec, i int) {
		s.Unique, s.FairKey = scattered(i), fmt.Sprint("tenant-", i%1000)
	}},
}

// backlogLoad fills the queues of one machine with tasks of a kind, and works them off.
type backlogLoad struct {
	*load
	kind    backlogKind
	names   []string
	session command.SessionID
	seq     uint64
}

const backlogBatch = 100

func newBacklogLoad(tb testing.TB, kind backlogKind) *backlogLoad {
	b := &backlogLoad{load: newLoad(tb), kind: kind}
	b.add(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: uint64(version.Newest)})
	b.apply(b.entry())
	b.openSession()
	for i := range max(kind.queues, 1) {
		b.names = append(b.names, fmt.Sprint("queue-", i))
	}
	return b
}

func (b *backlogLoad) openSession() {
	b.add(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: 600 * second, Node: "n", Nonce: b.index})
	b.session = command.SessionID(b.apply(b.entry()).Answers[0].Result.N)
}

func (b *backlogLoad) send(op command.Op, body command.Message) command.Outcome {
	b.seq++
	b.add(command.Cmd{Session: b.session, Seq: b.seq, Floor: b.seq, Op: op}, body)
	b.renew([]command.SessionID{b.session})
	out := b.apply(b.entry())
	if r := out.Answers[0].Result; r.Code != command.OK {
		b.tb.Fatalf("%s: %v %s", op.Name(), r.Code, r.Body)
	}
	return out
}

func (b *backlogLoad) fill(tasks int) {
	batch := backlogBatch / len(b.names)
	for i := 0; i < tasks; {
		submit := &command.Submit{Queue: b.names[i/batch%len(b.names)]}
		for end := min(i+batch, tasks); i < end; i++ {
			spec := command.TaskSpec{Payload: binary.BigEndian.AppendUint32(make([]byte, 96, 100), uint32(i))}
			b.kind.change(&spec, i)
			submit.Tasks = append(submit.Tasks, spec)
		}
		b.send(command.OpSubmit, submit)
		if b.kind.dead {
			b.work(submit.Queue, command.End{How: command.EndDead, Err: "post https://example.com/hook: 503 Service Unavailable"})
		}
	}
}

// work ends up to one batch of tasks, and returns how many.
func (b *backlogLoad) work(queue string, end command.End) int {
	finish := &command.Finish{Queue: queue}
	for _, e := range b.send(command.OpWant, &command.Want{Queue: queue, N: backlogBatch}).Events {
		var given command.Assignment
		if e.Kind != command.EventAssigned || command.Decode(e.Body, &given) != nil {
			continue
		}
		for i := range given.Tasks {
			end.ID, end.Claim = given.Tasks[i].ID, given.Tasks[i].Claim
			finish.Ends = append(finish.Ends, end)
		}
	}

	if len(finish.Ends) < backlogBatch {
		b.send(command.OpWant, &command.Want{Queue: queue})
	}
	if len(finish.Ends) > 0 {
		b.send(command.OpFinish, finish)
	}
	return len(finish.Ends)
}

// drain lets all delays pass, redrives the dead tasks, and runs every task. It returns their number.
func (b *backlogLoad) drain() (done int) {
	b.clock += 1200 * second
	for due, some := b.m.NextDue(); some && due <= b.clock; due, some = b.m.NextDue() {
		b.add(command.Cmd{Op: command.OpTick}, &command.Suspend{})
		b.apply(b.entry())
	}
	b.openSession()

	for _, name := range b.names {
		redrive := &command.Sweep{Queue: name, Action: command.SweepRedrive, Filter: command.TaskFilter{States: 1 << command.StateDead}}
		for more := b.kind.dead; more; more = redrive.From != 0 {
			var answer command.SweepAnswer
			require.NoError(b.tb, command.Decode(b.send(command.OpSweep, redrive).Answers[0].Result.Body, &answer))
			redrive.From = answer.Next
		}
		for n := 1; n > 0; done += n {
			n = b.work(name, command.End{How: command.EndDone})
		}
	}
	return done
}

func TestEveryKindOfBacklogIsPackedAndRunsAsIfItWereNot(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const tasks, delay = 2000, 2
	for _, kind := range backlogKinds {
		t.Run(kind.name, func(t *testing.T) {
			packed, twin := newBacklogLoad(t, kind), newBacklogLoad(t, kind)
			packed.m.tasks.Store().SetDelay(delay)
			packNever(twin.m)
			packed.fill(tasks)
			twin.fill(tasks)

			require.Greater(t, packedTasks(packed.m), tasks*8/10)
			require.NoError(t, packed.m.Check())
			require.Equal(t, twin.m.Size(), packed.m.Size())
			require.Equal(t, askAboutTasks(twin.m, twin.names), askAboutTasks(packed.m, packed.names))

			want, view := twin.m.Encode(), packed.m.Freeze()
			require.Equal(t, tasks, packed.drain())
			require.Equal(t, tasks, twin.drain())
			require.Equal(t, twin.m.Hash(), packed.m.Hash())
			require.Equal(t, twin.m.Digest(), packed.m.Digest())
			requireSameSnapshot(t, want, encodeView(t, view, func() {}))
		})
	}
}

func TestOnlyALongBacklogIsPackedAndAlsoOnceItIsLoaded(t *testing.T) {
	t.Parallel()
	b := newBacklogLoad(t, backlogKinds[0])
	b.fill(8000)
	require.Zero(t, packedTasks(b.m))
	b.fill(4000)
	require.Greater(t, packedTasks(b.m), 3500)

	state := b.m.Encode()
	loaded, err := Load(bytes.NewReader(state), int64(len(state)))
	require.NoError(t, err)
	require.Equal(t, packedTasks(b.m), packedTasks(loaded))

	backup, err := Backup(state)
	require.NoError(t, err)
	other := newBacklogLoad(t, backlogKinds[0])
	for piece := range Pieces(backup) {
		other.send(command.OpRestore, piece)
	}
	require.Equal(t, packedTasks(b.m), packedTasks(other.m))
}

// One task of each page stays, first packed and then with a worker.
func TestASurvivingTaskDoesNotKeepThePayloadsOfItsNeighbors(t *testing.T) {
	const tasks, payload = 12800, 250
	for _, running := range []bool{false, true} {
		before := heapInUse()
		b := newBacklogLoad(t, backlogKind{change: func(s *command.TaskSpec, i int) {
			s.Payload, s.FairKey = make([]byte, payload), "leaves"
			if i%64 == 0 {
				s.FairKey = "stays"
			}
		}})
		packAtOnce(b.m)
		b.fill(tasks)
		require.Greater(t, packedTasks(b.m), tasks*9/10)

		control := &command.ControlKey{Queue: b.names[0], Key: "leaves", Action: command.KeyActionPause, For: 100 * second}
		b.send(command.OpControlKey, control)
		if running {
			b.send(command.OpWant, &command.Want{Queue: b.names[0], N: tasks / 64})
		}
		control.Action, control.For = command.KeyActionDelete, 0
		for range 40 {
			b.send(command.OpControlKey, control)
		}

		require.Equal(t, tasks/64, b.m.tasks.Store().Len())
		require.Less(t, int64(heapInUse()-before), int64(tasks*payload/4))
		runtime.KeepAlive(b)
	}
}

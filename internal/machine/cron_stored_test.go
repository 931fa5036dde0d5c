package machine

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/timing"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

// storedRig plays the leader for the stored schedules of the queue "q".
type storedRig struct {
	*bulk
	t *testing.T
}

func newStoredRig(t *testing.T) storedRig {
	return storedRig{newBulkAt(t, version.StoredSchedules, 1000*time.Second), t}
}

func (r storedRig) wall() int64 { return int64(r.clock) + r.skew }

// watched is try under a view. It also checks the state, and that a snapshot keeps it.
func (r storedRig) watched(op command.Op, body command.Message) command.Result {
	r.add(r.other, op, body)
	entry := command.AppendEntry(nil, command.Stamp{Clock: r.clock, Wall: r.wall()}, r.cmds)
	r.cmds = nil
	out, err := applyUnderView(r.t, r.m, r.m.applied+1, 1, entry)
	require.NoError(r.t, err)
	require.NoError(r.t, r.m.Check())

	twin := New()
	require.NoError(r.t, twin.Restore(r.m.Encode()))
	require.Equal(r.t, r.m.storedMemory(), twin.storedMemory())
	require.Equal(r.t, allDueCrons(r.m, r.wall()), allDueCrons(twin, r.wall()))
	return out.Answers[0].Result
}

func allDueCrons(m *Machine, wall int64) []command.DueCron {
	due := m.DueCrons(wall, math.MaxInt)
	slices.SortFunc(due, func(a, b command.DueCron) int { return strings.Compare(a.Name, b.Name) })
	return due
}

func storedEveryTenSeconds(name string, c command.CatchUp, task command.TaskSpec) *command.PutCron {
	return &command.PutCron{Queue: "q", Name: name, Schedule: "every 10s", Timing: 1, Task: task, CatchUp: c}
}

func (r storedRig) store(name string, c command.CatchUp, task command.TaskSpec) {
	require.Equal(r.t, command.OK, r.watched(command.OpPutCron, storedEveryTenSeconds(name, c, task)).Code)
}

// proposeAfter lets time pass, and returns what the leader would propose.
func (r storedRig) proposeAfter(d time.Duration) *command.TickCrons {
	r.clock += uint64(d)
	return new(timing.Batch(r.m.DueCrons(r.wall(), timing.BatchTasks), time.Unix(0, r.wall())))
}

func (r storedRig) tickAfter(d time.Duration) (answer command.TickRefusals) {
	require.NoError(r.t, command.Decode(r.watched(command.OpTickCrons, r.proposeAfter(d)).Body, &answer))
	return answer
}

func TestAProposalOfTicksIsIgnoredOnceItsScheduleHasChanged(t *testing.T) {
	r := newStoredRig(t)
	r.store("a", command.RunAll, command.TaskSpec{})
	first := r.proposeAfter(25 * time.Second)
	for range 2 {
		r.watched(command.OpTickCrons, first)
		assert.EqualValues(t, 2, r.stats().Ready)
	}
	assert.Zero(t, r.stats().Oldest, "a late task has not been waiting for a worker")

	for _, change := range []func(){
		func() { r.store("a", command.RunAll, command.TaskSpec{}) },
		func() {
			r.watched(command.OpControlCron, &command.ControlCron{Queue: "q", Name: "a", Action: command.CronPause})
		},
		func() { r.watched(command.OpCron, &command.Cron{Queue: "q", Name: "a", New: true}) },
		func() { r.watched(command.OpCron, &command.Cron{Queue: "q", Name: "a", Remove: true}) },
	} {
		r.store("a", command.RunAll, command.TaskSpec{})
		r.watched(command.OpControlCron, &command.ControlCron{Queue: "q", Name: "a", Action: command.CronResume})
		stale := r.proposeAfter(10 * time.Second)
		require.NotEmpty(t, stale.Crons[0].Ticks)
		change()
		r.watched(command.OpTickCrons, stale)
		assert.EqualValues(t, 2, r.stats().Ready)
	}
}

func TestAFullKeyDelaysOnlyItsOwnStoredSchedule(t *testing.T) {
	r := newStoredRig(t)
	r.do(r.other, command.OpQueue, &command.Declaration{Queue: "q", PerKey: command.PerKeySettings{MaxReady: 2}, Set: command.SetMaxReadyPerKey})
	r.store("full", command.RunAll, command.TaskSpec{FairKey: "full"})
	r.tickAfter(35 * time.Second)
	r.tickAfter(0)
	require.Len(t, r.tickAfter(0).Refusals, 1)
	r.store("other", command.RunOnce, command.TaskSpec{FairKey: "other"})
	refusals := r.tickAfter(150 * time.Second).Refusals
	require.Len(t, refusals, 1)
	assert.Equal(t, "full", refusals[0].Name)
	assert.Equal(t, []uint64{3, 1}, []uint64{r.stats().Ready, r.stats().OverdueCrons})

	due := r.proposeAfter(29 * time.Second).Crons
	require.Len(t, due, 1, "the refused one backs off")
	assert.Equal(t, "other", due[0].Name)
	assert.Len(t, r.proposeAfter(time.Second).Crons, 2)
}

func TestALateScheduleIsTriedAgainSoonAfterItsFirstRefusal(t *testing.T) {
	r := newStoredRig(t)
	r.do(r.other, command.OpQueue, &command.Declaration{Queue: "q", MaxReady: 1, Set: command.SetMaxReady})
	r.store("late", command.RunAll, command.TaskSpec{})
	r.tickAfter(10 * time.Minute)
	require.Len(t, r.tickAfter(0).Refusals, 1)
	assert.Len(t, r.proposeAfter(time.Second).Crons, 1)
}

func TestAStoredScheduleContinuesAfterTheClockWasAhead(t *testing.T) {
	r := newStoredRig(t)
	r.store("a", command.RunOnce, command.TaskSpec{})
	r.skew = int64(24 * time.Hour)
	r.tickAfter(0)
	r.skew -= int64(4 * time.Minute)
	require.Empty(t, r.m.CronsAhead(r.wall(), 1), "a small step back repeats no tick")

	r.skew = 0
	rewind := timing.Rewind(r.m.CronsAhead(r.wall(), 1))
	require.Len(t, rewind.Crons, 1)
	r.watched(command.OpTickCrons, &rewind)
	r.tickAfter(10 * time.Second)
	assert.EqualValues(t, 2, r.stats().Ready)
	assert.Empty(t, r.m.CronsAhead(r.wall(), 1))
}

func TestAScheduleThatTheLeaderCannotReadBecomesOverdueAndHoldsUpNoOther(t *testing.T) {
	r := newStoredRig(t)
	r.watched(command.OpPutCron, &command.PutCron{Queue: "q", Name: "a", Schedule: "0 8 * * * Mars/Olympus"})
	r.store("b", command.RunOnce, command.TaskSpec{})
	r.tickAfter(3 * time.Minute)
	assert.Equal(t, []uint64{1, 1}, []uint64{r.stats().Ready, r.stats().OverdueCrons})
	assert.Empty(t, r.proposeAfter(0).Crons)
}

func TestStoredSchedulesCallTheirBarrierAndLeaveNothingBehind(t *testing.T) {
	r := newStoredRig(t)
	r.store("a", command.RunAll, command.TaskSpec{FairKey: "a", Payload: []byte("a")})
	r.tickAfter(15 * time.Second)
	backup := r.backupFor(Destination{Version: version.StoredSchedules})
	r.watched(command.OpSweep, &command.Sweep{Queue: "q", Purge: true, Filter: command.TaskFilter{States: 1 << command.StateReady}})
	r.watched(command.OpControlCron, &command.ControlCron{Queue: "q", Name: "a", Action: command.CronRun})
	r.store("b", command.RunAll, command.TaskSpec{FairKey: "a"})
	r.tickAfter(10 * time.Second)
	for piece := range Pieces(backup) {
		require.Equal(t, command.OK, r.watched(command.OpRestore, piece).Code)
	}
	require.EqualValues(t, 2, r.stats().StoredCrons)

	r.watched(command.OpDeleteQueue, &command.DeleteQueue{Queue: "q", Force: true})
	_, some := r.m.NextCronDue()
	assert.False(t, some)
	assert.Zero(t, r.m.tasks.Crons().Memory())
}

func TestStoredSchedulesStopAtTheMemoryLimitAndSoDoTheirTicks(t *testing.T) {
	testsize.Large(t)
	before := liveHeap()
	r := newStoredRig(t)
	r.do(r.other, command.OpBounds, &command.Bounds{Memory: testMemory})
	put := func(i int) command.Result {
		name := fmt.Sprint("tenant-", i)
		return r.try(r.other, command.OpPutCron, storedEveryTenSeconds(name, command.RunAll, command.TaskSpec{FairKey: name, Payload: tableValue}))
	}
	var last command.Result
	for i := 0; last.Code == command.OK; i++ {
		last = put(i)
	}
	require.Equal(t, command.BoundMemory, last.RefusedBy())
	assert.Less(t, float64(liveHeap())-float64(before), float64(r.m.memory()))
	assert.Equal(t, command.OK, put(0).Code, "a replacement adds nothing")

	assert.Equal(t, command.BoundMemory, r.tickAfter(time.Minute).Refusals[0].Result.RefusedBy())
	assert.Less(t, r.stats().Ready, uint64(10))

	var page command.CronList
	require.NoError(t, command.Decode(r.m.Query(&command.Query{Kind: command.QueryStoredCrons, Name: "q"}).Body, &page))
	assert.Len(t, page.Crons, table.MaxPage)
}

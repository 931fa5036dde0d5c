package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// cronRig applies Cron commands for one schedule at cluster version 2, at a wall time of its choice.
type cronRig struct {
	*rig
	t    *testing.T
	seq  uint64
	wall int64
}

func newCronRig(t *testing.T, sessions int) *cronRig {
	b := &cronRig{rig: newRig(t, sessions), t: t, wall: 1000 * second}
	b.setVersion(2)
	return b
}

// send also checks that a snapshot keeps the outcome.
func (b *cronRig) send(who int, c command.Cron) (code command.Code, a command.CronAnswer) {
	b.seq++
	c.Queue, c.Name = "jobs", "report"
	cmd := command.Cmd{Session: b.ids[who], Seq: b.seq, Floor: b.seq, Op: command.OpCron, Body: command.Encode(&c)}
	out, err := b.m.Apply(b.m.applied+1, 1, command.AppendEntry(nil, command.Stamp{Clock: b.m.clock, Wall: b.wall}, [][]byte{command.Encode(&cmd)}))
	require.NoError(b.t, err)
	require.NoError(b.t, command.Decode(out.Answers[0].Result.Body, &a))
	twin := New()
	require.NoError(b.t, twin.Restore(b.m.Encode()))
	schedule := &command.Query{Kind: command.QuerySchedule, Name: "jobs", After: "report"}
	require.Equal(b.t, b.m.Query(schedule), twin.Query(schedule))
	require.Equal(b.t, statsOf(b.t, b.m, "jobs").Crons, statsOf(b.t, twin, "jobs").Crons)
	return out.Answers[0].Result.Code, a
}

func (b *cronRig) register(who int, schedule string) command.CronAnswer {
	code, a := b.send(who, command.Cron{New: true, Schedule: schedule, Timing: mixBytes(0, []byte(schedule))})
	require.Equal(b.t, command.OK, code)
	return a
}

func (b *cronRig) ticks(r command.CronRequest, seconds ...uint64) (command.Code, command.CronAnswer) {
	c := command.Cron{CronRequest: r, Tasks: make([]command.TaskSpec, len(seconds))}
	for _, s := range seconds {
		c.Ticks = append(c.Ticks, s*second)
	}
	return b.send(0, c)
}

func TestATickIsRefusedUnlessItsSenderHasSeenTheLatestRegistration(t *testing.T) {
	b := newCronRig(t, 2)
	old := b.register(0, "hourly")
	b.wall += 10 * second
	changed := b.register(1, "daily")
	require.Equal(t, []any{old.Born, "hourly", b.wall, 1}, []any{changed.Born, changed.Previous, changed.Since, len(changed.Runners)})
	for _, r := range []command.CronRequest{{}, {Seen: old.Rev}, {Seen: old.Rev, Resume: true}} {
		code, a := b.ticks(r, 1005)
		require.Equal(t, command.Conflict, code)
		require.Equal(t, changed, a)
	}
	code, a := b.ticks(command.CronRequest{Seen: changed.Rev}, 1005)
	require.Equal(t, command.OK, code)
	require.Len(t, a.IDs, 1)
}

func TestAScheduleRemembersItsLatestRunners(t *testing.T) {
	b := newCronRig(t, command.MaxCronRunners+2)
	var a command.CronAnswer
	for who := range b.ids {
		b.m.sessions.open(b.ids[who]).OpenedBy.Node = fmt.Sprint("n", who)
		b.register(who, "daily")
		a = b.register(who, "daily")
	}
	require.Len(t, a.Runners, command.MaxCronRunners)
	require.Equal(t, "n2", a.Runners[0].Node)
}

func TestOnlyALastTickFarInTheFutureIsMovedBack(t *testing.T) {
	b := newCronRig(t, 1)
	first := b.register(0, "daily")
	b.wall -= command.CronRewindAfter
	_, a := b.ticks(command.CronRequest{Seen: first.Rev, Rewind: true})
	require.Equal(t, first.Last, a.Last)
	b.wall--
	_, a = b.ticks(command.CronRequest{Seen: first.Rev, Rewind: true})
	require.Equal(t, []int64{b.wall, b.wall, first.Last}, []int64{a.Last, a.Since, a.Rewound})
}

func TestATickThatExpiredOnItsWayMakesNoTask(t *testing.T) {
	b := newCronRig(t, 1)
	r := command.CronRequest{Seen: b.register(0, "daily").Rev, Expire: 10 * second}
	b.wall = 1030 * second
	_, a := b.ticks(r, 1010)
	require.Empty(t, a.IDs)
	require.EqualValues(t, uint64(1010*second), a.Last)
	_, a = b.ticks(r, 1020, 1023)
	require.Len(t, a.IDs, 1)
	deadline, _ := b.m.NextDue()
	require.EqualValues(t, uint64(3*second), deadline-b.m.clock)
}

func TestOneScheduleIsReadWithoutTheOthers(t *testing.T) {
	b := newCronRig(t, 1)
	want := b.register(0, "daily")
	require.Equal(t, command.Result{Body: command.Encode(&want)}, b.m.Query(&command.Query{Kind: command.QuerySchedule, Name: "jobs", After: "report"}))
	require.Equal(t, command.NotFound, b.m.Query(&command.Query{Kind: command.QuerySchedule, Name: "jobs", After: "other"}).Code)
	for n, schedules := range []int{1, 0} {
		var s command.QueueStats
		require.NoError(t, command.Decode(b.m.Query(&command.Query{Kind: command.QueryStats, Name: "jobs", N: uint64(n)}).Body, &s))
		require.Len(t, s.Crons, schedules)
	}
}

func TestAHolderIsReadWithoutTheWholeLine(t *testing.T) {
	b := newRig(t, 4)
	for who := range b.ids {
		b.acquire(who, 1, "x")
	}
	for limit, waiters := range []int{3, 1} {
		var info command.LockInfo
		require.NoError(t, command.Decode(b.m.Query(&command.Query{Kind: command.QueryLock, Space: command.SpaceLock, Name: "x", Limit: uint64(limit)}).Body, &info))
		require.Equal(t, []int{1, waiters, 3}, []int{len(info.Holders), len(info.Waiters), int(info.Waiting)})
	}
}

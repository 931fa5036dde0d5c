package aged

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// schedules leaves many schedules, of which one has ticked, changed, run by hand and been paused.
func (b *builder) schedules() {
	const queue = "aged/schedules"
	var last command.CronAnswer
	send := func(c command.Cron) {
		c.Queue, c.Seen, c.Next = queue, last.Rev, b.wall+int64(long)
		if c.CronDefinition == (command.CronDefinition{}) {
			c.CronDefinition = last.CronDefinition
		}
		if r := b.do(b.app, command.OpCron, &c); b.err == nil {
			b.check(command.Decode(r.Body, &last))
		}
	}
	register := func(name, schedule string, timing uint64) {
		send(command.Cron{Name: name, Schedule: schedule, New: true, Timing: timing, Options: 1})
	}
	for i := range many {
		register(name("schedule", i), "@daily", 1)
	}
	const busy = "busy"
	task := []command.TaskSpec{{Unique: "tick"}}
	register(busy, "@hourly", 1)
	register(busy, "@daily", 2)

	// A tick under a wall clock that is ahead makes the schedule rewind.
	const ahead = command.CronRewindAfter + int64(time.Minute)
	b.stepWall(ahead)
	send(command.Cron{Name: busy, Ticks: []uint64{uint64(b.wall)}, Tasks: task})
	b.stepWall(-ahead)
	send(command.Cron{Name: busy, Rewind: true})
	if b.version >= version.WallClockTicks {
		b.wait(time.Second)
		send(command.Cron{
			Name: busy, Ticks: []uint64{uint64(b.wall)}, Tasks: []command.TaskSpec{{}}, LocalTicks: b.localTicks(),
		})
	}
	if b.version < version.Third {
		return
	}
	b.do(b.app, command.OpControlCron, &command.ControlCron{Queue: queue, Name: busy, Action: command.CronRun})
	send(command.Cron{Name: busy})
	send(command.Cron{Name: busy, Ticks: []uint64{uint64(last.Requested)}, Tasks: task, Manual: true})
	b.do(b.app, command.OpControlCron, &command.ControlCron{Queue: queue, Name: busy, Action: command.CronPause})
}

// storedSchedules leaves stored schedules, of which one has ticked and one is backing off.
func (b *builder) storedSchedules() {
	if b.version < version.StoredSchedules {
		return
	}

	const queue = "aged/stored schedules"
	task := command.TaskSpec{
		Payload: []byte("digest"), Priority: 3, Unique: "digest", Window: uint64(time.Second), UntilStart: true, OrderKey: "order", FairKey: "tenant",
		Needs: []string{"mail"}, Soft: true, Own: command.Allowance{Attempts: 2, Timeout: uint64(time.Minute)},
	}
	for _, name := range []string{"backs off", "ticked"} {
		b.do(b.app, command.OpPutCron, &command.PutCron{
			Queue: queue, Name: name, Schedule: "0 0 * * * UTC", Timing: 1,
			Task: task, CatchUp: command.RunAll, Expire: uint64(long),
		})
	}

	b.wait(time.Second)
	var ticks command.TickCrons
	for _, c := range b.m.DueCrons(b.wall, 2) {
		ticks.Crons = append(ticks.Crons, command.CronTicks{
			Queue: queue, Name: c.Name, Stamp: c.Stamp, Last: c.Last,
			Ticks: []uint64{uint64(b.wall)}, Next: b.wall + int64(long), Unreadable: c.Name == "backs off",
		})
		if b.version >= version.WallClockTicks {
			ticks.Crons[len(ticks.Crons)-1].LocalTicks = b.localTicks()
		}
	}
	b.do(nil, command.OpTickCrons, &ticks)
}

// localTicks describes a tick at the present time, in a zone that is an hour ahead of UTC.
func (b *builder) localTicks() command.LocalTicks {
	local := b.wall + int64(time.Hour)
	return command.LocalTicks{
		Locals: []uint64{uint64(local)}, Following: command.LocalTick{At: b.wall + int64(long), Local: local + int64(long)},
	}
}

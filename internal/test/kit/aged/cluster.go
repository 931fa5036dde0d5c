package aged

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/version"
)

// bootstrap sets the version, and adds and removes Raft members.
func (b *builder) bootstrap() {
	b.m.Found([]command.Seat{{ID: 1, Name: "voter", Zone: "a", Durable: true}})
	for i, steps := range [][]command.SeatStep{
		{{Op: command.SeatLearner, ID: 2}, {Op: command.SeatLearner, ID: 3}},
		{{Op: command.SeatRemove, ID: 3}},
	} {
		b.index++
		refused, err := b.m.Reconfigure(b.index, term, &command.SeatChange{
			Steps: steps, Change: uint64(i + 1), After: uint64(i),
			Seats: []command.Seat{{ID: 2, Name: "standby", Zone: "b", Durable: true}, {ID: 3, Name: "removed", Durable: true}},
		})
		b.check(refused)
		b.check(err)
	}
	if b.version > version.First {
		b.do(nil, command.OpVersion, &command.SetVersion{To: uint64(b.version)})
	}
	b.app = b.open("app")
}

// restore restores a backup without data while a task runs. That begins a new incarnation, which also makes
// IDs, tokens and revisions as long as they get.
func (b *builder) restore() {
	b.submit("restored", command.TaskSpec{})
	b.claim(b.open("before the restore"), "restored", 1)
	for piece := range machine.Pieces(b.backup()) {
		b.do(b.app, command.OpRestore, piece)
	}
}

// backup returns an empty backup. From version 5 on, it keeps some permits of a semaphore taken.
func (b *builder) backup() []byte {
	old := &builder{m: machine.Empty(uint8(b.version), b.wall), version: b.version, wall: b.wall}
	if b.version < version.Fifth {
		return old.m.Encode()
	}
	old.acquire(old.open("holder"), command.Acquire{Space: command.SpaceSemaphore, Name: "restored", Permits: 2, Limit: 10})
	backup, err := old.m.IntoBackup(machine.Destination{Version: b.version, Succeeds: true})
	b.check(old.err)
	b.check(err)
	return backup
}

// arrival leaves a restore unfinished after more than one block of its backup.
func (b *builder) arrival() {
	const sent = 1<<20 + 256<<10
	operator := b.open("operator")
	for piece := range machine.Pieces(value(0, 2*sent)) {
		if piece.At < sent {
			b.do(operator, command.OpRestore, piece)
		}
	}
}

// jump is a step of the wall clock that is too large to pass for skew.
const jump = int64(61 * time.Second)

const corrections = 12_000

// clockJumps sets the wall clock forward and back again, which is stored as a correction each time.
func (b *builder) clockJumps() {
	if b.version >= version.Fifth { // without a much larger step back, each jump would only undo the return before it
		b.stepWall(20 * jump)
		b.stepWall(-20 * jump)
		defer b.stepWall(int64(b.bulk(corrections)) * jump) // undoes all those returns
	}
	for range b.bulk(corrections) {
		b.jumpAndReturn()
	}
}

func (b *builder) jumpAndReturn() {
	b.stepWall(jump)
	b.stepWall(-jump)
}

func (b *builder) stepWall(ns int64) {
	b.wall += ns
	b.do(nil, command.OpTick, nil)
}

// correctedTasks leaves tasks and unique keys that fell due by a wrong clock, and got their time back.
// One of them has died since.
func (b *builder) correctedTasks() {
	if b.version < version.Second {
		return
	}
	const queue, due = "aged/corrected", uint64(3*jump + int64(time.Second))
	b.keepResults(queue)
	first := b.submit(queue, command.TaskSpec{})
	b.submit(queue, command.TaskSpec{Delay: due, Unique: "alive", Window: due}, command.TaskSpec{After: first, Unique: "dead", Window: due})
	for range 3 {
		b.jumpAndReturn()
	}
	b.wait(2 * time.Second)
	b.do(b.app, command.OpCancelTask, &command.CancelTask{ID: first[0]})
}

// wrongClock leaves the wall clock far behind, after a jump forward that was not corrected.
func (b *builder) wrongClock() {
	b.stepWall(jump)
	if b.version >= version.Fifth {
		b.stepWall(20 * jump) // undoes most of the steps back
	}
	b.stepWall(-5 * jump)
}

package aged

import (
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// taskHistory leaves a finished task that keeps its keys and its payload, one whose unique key had a window, and a
// schedule whose run has outlived its task.
func (b *builder) taskHistory() {
	if b.version < version.Seventh {
		return
	}

	const queue = "aged/history"
	b.keepPayloads(queue)
	longKey := strings.Repeat("long/", 20)
	kept := b.submit(queue, command.TaskSpec{Payload: []byte("kept"), OrderKey: "order/4711", Unique: longKey})
	b.do(b.app, command.OpCancelTask, &command.CancelTask{ID: kept[0]})

	b.submit(queue, command.TaskSpec{Unique: "windowed", Window: uint64(time.Second)})
	worker := b.open("worker")
	b.finish(worker, queue, b.claim(worker, queue, 1)[0], command.End{How: command.EndDone})

	cron := command.Cron{Queue: queue, Name: "nightly", Schedule: "@daily", New: true, Timing: 1, Options: 1}
	var registered command.CronAnswer
	if r := b.do(b.app, command.OpCron, &cron); b.err == nil {
		b.check(command.Decode(r.Body, &registered))
	}

	b.wait(time.Second)
	cron.New, cron.Seen = false, registered.Rev
	cron.Ticks, cron.Tasks = []uint64{uint64(b.wall)}, []command.TaskSpec{{}}
	b.do(b.app, command.OpCron, &cron)
	ready := command.TaskFilter{States: 1 << command.StateReady}
	b.do(b.app, command.OpSweep, &command.Sweep{Queue: queue, Purge: true, Filter: ready})
}

// openSweepByText leaves a purge by error and payload of which only the first part has run.
func (b *builder) openSweepByText() {
	if b.version < version.Seventh {
		return
	}

	const queue = "aged/searched"
	b.keepPayloads(queue)
	order := command.TaskSpec{Payload: []byte("\xa5order")} // a string in msgpack
	for _, id := range b.submit(queue, slices.Repeat([]command.TaskSpec{order}, many)...) {
		b.add(b.app, command.OpCancelTask, &command.CancelTask{ID: id, Reason: "refunded"})
	}

	// Only a sweep that could select unfinished tasks stays open.
	filter := command.TaskFilter{States: everyTask.States, Err: "refund", Payload: "order"}
	b.do(b.app, command.OpSweep, &command.Sweep{Queue: queue, Purge: true, Filter: filter})
}

// keepPayloads is keepResults for a queue that also keeps the payloads of its finished tasks.
func (b *builder) keepPayloads(queue string) {
	b.do(b.app, command.OpQueue, &command.Declaration{
		Queue: queue, Retention: long,
		Set: command.SetRetention | command.SetKeepPayloads,
	})
}

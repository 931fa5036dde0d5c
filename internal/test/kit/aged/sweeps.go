package aged

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// openSweeps leaves a cancellation and a purge of which only the first part has run.
func (b *builder) openSweeps() {
	if b.version < version.Fourth {
		return
	}
	const cancelled, purged = "aged/cancelled", "aged/purged"
	b.keepResults(cancelled)
	opens := command.TaskSpec{Opens: true}
	group := b.submit(cancelled, opens)[0]
	members, finals := make([]command.TaskSpec, many), make([]command.TaskSpec, many)
	for i := range many {
		members[i], finals[i] = command.TaskSpec{OrderKey: "key", Group: group, GroupQueue: cancelled}, opens
	}
	const unfinished = 1<<command.StateStopping - 1
	filter := command.TaskFilter{States: unfinished, OrderKey: "key", Older: 1, IDs: b.submit(cancelled, members...), Group: group}
	b.do(b.app, command.OpSweep, &command.Sweep{Queue: cancelled, Action: command.SweepCancel, Filter: filter, Limit: 520, Key: "key", Reason: "swept"})
	b.claim(b.open("worker"), cancelled, 1) // the rest of the 520 are cancelled instead of being started

	b.submit(purged, finals...)
	b.do(b.app, command.OpSweep, &command.Sweep{Queue: purged, Purge: true, Filter: command.TaskFilter{States: unfinished, Groups: true}})
}

// supersededTask leaves a dead task whose payload a later debounced submit has replaced.
func (b *builder) supersededTask() {
	if b.version < version.Fourth {
		return
	}
	const queue = "aged/superseded"
	b.keepResults(queue)
	spec := command.TaskSpec{Unique: "price", Replace: true}
	b.submit(queue, spec)
	worker := b.open("worker")
	b.finish(worker, queue, b.claim(worker, queue, 1)[0], command.End{How: command.EndDead, Err: "failed"})
	spec.Delay = long
	b.submit(queue, spec)
}

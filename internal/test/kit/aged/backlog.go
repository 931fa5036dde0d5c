package aged

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// backlog leaves the work that one entry may not finish: the cleanup after sessions, handovers of holds,
// restarts of nodes, and successors of finished tasks. These records are small, so it takes many.
func (b *builder) backlog() {
	if b.version < version.Second {
		return
	}
	ended, resumed, awaited := b.sessionsToEnd(), b.sessionsToResume(), b.tasksToCancel()

	b.do(b.app, command.OpBounds, &command.Bounds{Slice: 1})
	for _, c := range ended {
		b.add(c, command.OpCloseSession, &command.CloseSession{Lost: true})
	}
	for i, c := range resumed {
		b.resume(c, firstBoot+uint64(i))
	}
	for i := range resumed {
		// A request with a later boot proves the restart, even if it names no session.
		restart := &command.Resume{Seal: command.Seal(proof), Node: "next", Boot: firstBoot + 1, Origin: firstBoot + uint64(i)}
		b.add(nil, command.OpResume, restart).accept = []command.Code{command.NotFound}
	}
	for _, id := range awaited {
		b.add(b.app, command.OpCancelTask, &command.CancelTask{ID: id})
	}
	b.commit()
	b.do(b.app, command.OpBounds, &command.Bounds{Slice: 250})
}

// sessionsToEnd returns sessions that have too much to end at once.
func (b *builder) sessionsToEnd() (all []*client) {
	const queue = "aged/abandoned"
	for i := range many {
		c := b.open(name("ended", i))
		b.acquire(c, command.Acquire{Name: "ended", Shared: true})
		b.submit(queue, command.TaskSpec{})
		b.claim(c, queue, 1)
		all = append(all, c)
	}
	resumed := b.openResumable("ended")
	b.add(resumed, command.OpSuspend, nil) // or it could not end before the former process has stopped
	b.resume(resumed, 0)
	b.acquire(resumed, command.Acquire{Name: "ended", Shared: true})
	return append(all, resumed)
}

// sessionsToResume returns sessions with a hold each. Some also wait.
func (b *builder) sessionsToResume() (all []*client) {
	for i := range b.bulk(11_200) {
		c := b.openResumable("first")
		b.resume(c, 0) // makes its sequence numbers long
		b.acquire(c, command.Acquire{Name: fmt.Sprint("resumed/", i)})
		if i%100 == 0 {
			b.acquire(c, command.Acquire{Name: "outer"})
		}
		all = append(all, c)
	}
	return all
}

// tasksToCancel returns tasks that others wait for.
func (b *builder) tasksToCancel() []command.TaskID {
	const queue = "aged/awaited"
	b.keepResults(queue)
	ids := b.submit(queue, make([]command.TaskSpec, b.bulk(27_000))...)
	for range 100 { // the last entries spend their budget on these
		b.submit(queue, command.TaskSpec{After: ids[:1]})
	}
	for after := range slices.Chunk(ids[1:], 100) {
		b.submit(queue, command.TaskSpec{After: after})
	}
	return ids
}

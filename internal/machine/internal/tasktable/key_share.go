package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/fairkeys"
	"github.com/clatter-go/clatter/internal/machine/internal/queuesettings"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// From version.DeadShares on, one fair key cannot use up a limit that it shares with others, whether its tasks wait or
// die later. A large key is refused while less than a quarter of what it holds is free, so it gets four fifths of what
// the others leave. A MaxReady that the program has chosen is its back pressure, and is not divided.

const keyShareAdvice = ", so that other keys keep room; try again later, or add workers"

// roomBeside returns what must stay free beside a holder. Accepted work may go further, because it drains the backlog.
func roomBeside(held uint64, h command.Headroom) uint64 {
	if h == command.NoHeadroom {
		return held / 4
	}
	return held / 16
}

// crowds reports whether a holder takes too much of a limit.
func crowds(held, used, limit uint64, h command.Headroom) bool {
	return held >= limit/64 && roomBeside(held, h) > limit-min(used, limit)
}

// refuseKey refuses a new task because of what its key holds already, or is OK. key may be empty.
func (t *Table) refuseKey(q *queue, key string, h command.Headroom, tick bool) command.Result {
	if !t.sharesDead() {
		return command.Result{}
	}

	u := q.usageOf(key)
	if r := t.refuseForDead(q, key, u.Letters, tick); r.Code != command.OK {
		return r
	}
	if held := t.heldMemory(key, u); t.crowdsMemory(held, h) {
		return table.Full(command.BoundMemory, command.KeyBytesText+holderText(key)+keyShareAdvice, held)
	}
	return t.refuseBacklog(q, key, h)
}

// refuseBacklog is refuseKey for the limits on the unfinished tasks of a queue.
func (t *Table) refuseBacklog(q *queue, key string, h command.Headroom) command.Result {
	c := q.keys().Find(key)
	if c == nil || !t.sharesDead() {
		return command.Result{}
	}

	if q.settings.MaxReady == queuesettings.DefaultMaxReady && crowds(c.Unstarted(), q.unstarted(), q.settings.MaxReady, h) {
		return table.Full(command.BoundKeyBacklog, command.KeyFullText+`"`+key+`" that are not started`+keyShareAdvice, c.Unstarted())
	}

	size := c.Usage().Unfinished
	bytes := size[fairkeys.ByWeight] - min(size[fairkeys.ByTasks]*taskRoom, size[fairkeys.ByWeight])
	if crowds(bytes, q.pending, t.limit.Pending, command.NoHeadroom) { // headroom has widened this limit
		return table.Full(command.BoundPending, command.KeyBytesText+holderText(key)+keyShareAdvice, bytes)
	}
	return command.Result{}
}

// heldMemory estimates the memory of a holder. Tasks without a key count only once many are dead: a program without
// tenants may fill the memory with a backlog that drains.
func (t *Table) heldMemory(key string, u fairkeys.Usage) uint64 {
	dead := footprint(u.Letters) + footprint(u.Expired)
	if key == "" && dead < t.limit.Memory/64 {
		return 0
	}
	return dead + footprint(u.Unfinished)
}

// crowdsMemory is crowds for Bounds.Memory. Only the accepted work of a very large holder is refused.
func (t *Table) crowdsMemory(held uint64, h command.Headroom) bool {
	least := t.limit.Memory / 64
	if h != command.NoHeadroom {
		least = t.limit.Memory / 4
	}
	return held >= least && roomBeside(held, h) > t.memory.BacklogRoom()
}

// errorsCrowd reports whether the errors of a task's holder would take the room that is kept for the others. Those of
// unfinished tasks are not counted by holder, and may be several times as large as the tasks, so every large holder stops.
func (t *Table) errorsCrowd(x *task) bool {
	if !t.sharesDead() {
		return false
	}

	key, large := x.fairKey(), t.limit.Memory/64
	u := x.queue.usageOf(key)
	held := t.heldMemory(key, u)
	if held == 0 && t.asides >= large/2 { // a backlog without a key, whose errors would stay when it dies
		held = footprint(u.Unfinished)
	}
	return held >= large && max(roomBeside(held, command.WorkHeadroom), large) > t.memory.BacklogRoom()
}

// keyFull returns a function that reports whether a limit of a key of the queue refuses its submits.
func (t *Table) keyFull(q *queue) func(*fairkeys.Account) bool {
	return func(c *fairkeys.Account) bool {
		return c.Full(t.countsDead(t.limit.Dead)) || t.refuseKey(q, c.Key, command.NoHeadroom, false).ConcernsOneKey()
	}
}

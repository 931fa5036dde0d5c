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

// sharedLimit is a limit that is divided among keys. Snapshots store a ceiling's sizes in this order.
type sharedLimit int

const (
	sharedMemory   sharedLimit = iota // Bounds.Memory
	sharedMaxReady                    // the default MaxReady
	sharedPending                     // Bounds.Pending
	sharedLimits
)

// measure returns the size of tasks in the unit of the limit.
func (l sharedLimit) measure(s fairkeys.Size) uint64 {
	switch l {
	case sharedMemory:
		return footprint(s)
	case sharedMaxReady:
		return s[fairkeys.ByTasks]
	default:
		return s[fairkeys.ByWeight] - min(s[fairkeys.ByTasks]*taskRoom, s[fairkeys.ByWeight])
	}
}

// held returns what a holder has of the limit. It includes running tasks, which may become ready again.
func (l sharedLimit) held(u fairkeys.Usage) uint64 {
	if l == sharedMemory {
		return footprint(u.Unfinished) + footprint(u.Letters) + footprint(u.Expired)
	}
	return l.measure(u.Unfinished)
}

// crowdsLimit reports whether a holder with usage u takes too much of a limit.
func (t *Table) crowdsLimit(q *queue, key string, u fairkeys.Usage, l sharedLimit, h command.Headroom) bool {
	switch {
	case l == sharedMemory:
		return t.crowdsMemory(t.heldMemory(key, u), h)
	case key == "":
		return false
	case l == sharedMaxReady:
		most := q.settings.MaxReady
		return most == queuesettings.DefaultMaxReady && crowds(q.keys().Find(key).Unstarted(), q.unstarted(), most, h)
	default:
		held := l.held(u)
		return held > 0 && crowds(held, q.pending, t.limit.Pending, command.NoHeadroom) // headroom has widened this limit
	}
}

// keyCheck checks the new tasks of one submit against what their keys hold already.
type keyCheck struct {
	table    *Table
	queue    *queue
	headroom command.Headroom
	ticks    bool

	crowding map[string]fairkeys.Size // the tasks so far of each key that only its ceiling admits
	refusal  command.Result           // the first, or OK
}

// add checks the next task. repeated says that the previous one had the same key.
func (k *keyCheck) add(s *command.TaskSpec, repeated bool) {
	earlier, crowding := k.crowding[s.FairKey]
	if k.refusal.Code != command.OK || (repeated && !crowding) {
		return
	}

	k.refusal, crowding = k.table.refuseKey(k.queue, s.FairKey, k.headroom, k.ticks, earlier)
	if !crowding {
		return
	}
	if k.crowding == nil {
		k.crowding = map[string]fairkeys.Size{}
	}
	earlier[fairkeys.ByTasks]++
	earlier[fairkeys.ByWeight] += uint64(len(s.Payload)+len(s.Carry)) + taskRoom
	k.crowding[s.FairKey] = earlier
}

// refuseKey refuses a new task because of what its key holds already, or is OK. key may be empty. crowding says that
// only the key's ceiling admits the task; see belowCeiling for earlier.
func (t *Table) refuseKey(q *queue, key string, h command.Headroom, tick bool, earlier fairkeys.Size) (_ command.Result, crowding bool) {
	if !t.sharesDead() {
		return command.Result{}, false
	}

	u := q.usageOf(key)
	if r := t.refuseForDead(q, key, u.Letters, tick); r.Code != command.OK {
		return r, false
	}
	for l := range sharedLimits {
		if !t.crowdsLimit(q, key, u, l, h) {
			continue
		}
		if h == command.NoHeadroom || !q.belowCeiling(key, u, l, earlier) {
			return l.refusal(q, key, u), false
		}
		crowding = true
	}
	return command.Result{}, crowding
}

func (l sharedLimit) refusal(q *queue, key string, u fairkeys.Usage) command.Result {
	switch l {
	case sharedMemory:
		return table.Full(command.BoundMemory, command.KeyBytesText+holderText(key)+keyShareAdvice, l.held(u))
	case sharedMaxReady:
		what := command.KeyFullText + `"` + key + `" that are not started` + keyShareAdvice
		return table.Full(command.BoundKeyBacklog, what, q.keys().Find(key).Unstarted())
	default:
		return table.Full(command.BoundPending, command.KeyBytesText+holderText(key)+keyShareAdvice, l.held(u))
	}
}

// crowdsBacklog reports whether a key takes too much of a limit on the unfinished tasks of its queue.
func (t *Table) crowdsBacklog(q *queue, key string) bool {
	if !t.sharesDead() {
		return false
	}

	u := q.usageOf(key)
	return t.crowdsLimit(q, key, u, sharedMaxReady, command.NoHeadroom) || t.crowdsLimit(q, key, u, sharedPending, command.NoHeadroom)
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

// crowdsMemory is crowds for Bounds.Memory. Accepted work crowds it only if its holder is very large.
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
		refusal, _ := t.refuseKey(q, c.Key, command.NoHeadroom, false, fairkeys.Size{})
		return c.Full(t.countsDead(t.limit.Dead)) || refusal.ConcernsOneKey()
	}
}

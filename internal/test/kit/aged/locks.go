package aged

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// acquire takes a name or waits for it. The default space is that of locks.
func (b *builder) acquire(c *client, a command.Acquire) command.Guard {
	a.Space = max(a.Space, command.SpaceLock)
	token := b.do(c, command.OpAcquire, &a).Token
	return command.Guard{Space: a.Space, Name: a.Name, Hold: command.HoldRef{Session: c.id, Seq: c.seq}, Token: token}
}

func (b *builder) release(c *client, g command.Guard) {
	b.do(c, command.OpRelease, &command.Release{Space: g.Space, Name: g.Name, Target: g.Hold.Seq, Token: g.Token})
}

// locks leaves locks that are held, waited for, idle, forgotten, revoked and in a lock delay.
func (b *builder) locks() {
	holder, waiter, lost := b.open("holder"), b.open("waiter"), b.open("lost")
	b.do(b.app, command.OpBounds, &command.Bounds{Idle: many})
	for i := range many + 10 {
		b.release(holder, b.acquire(holder, command.Acquire{Name: name("idle", i)}))
	}
	outer := b.acquire(waiter, command.Acquire{Name: "outer"})
	for i := range many {
		a := command.Acquire{Name: name("lock", i), Label: "label", LockDelay: minute, MaxHold: long, Shared: i%2 == 1}
		b.acquire(holder, a)
		a.Shared, a.Lineage = false, []command.HoldRef{outer.Hold}
		b.acquire(waiter, a)
	}
	b.acquire(waiter, command.Acquire{Name: name("lock", 1), Shared: true})

	pair := command.Acquire{Name: "pair/a", More: []string{"pair/b"}}
	b.acquire(holder, pair)
	b.acquire(waiter, pair)

	passed := b.acquire(holder, command.Acquire{Name: "passed on"})
	b.acquire(waiter, command.Acquire{Name: passed.Name})
	b.release(holder, passed)

	// A name with a history: it was vacant, waited for, and lost.
	b.release(holder, b.acquire(holder, command.Acquire{Name: "delayed"}))
	first := b.acquire(holder, command.Acquire{Name: "delayed"})
	b.acquire(lost, command.Acquire{Name: "delayed", LockDelay: long})
	b.release(holder, first)
	b.do(lost, command.OpCloseSession, &command.CloseSession{Lost: true})

	for lock, grace := range []uint64{long, 0} {
		b.acquire(holder, command.Acquire{Name: name("revoked", lock)})
		b.do(b.app, command.OpRevoke, &command.Revoke{Space: command.SpaceLock, Name: name("revoked", lock), Grace: grace, Reason: "maintenance"})
	}
	b.wait(time.Second)
}

// semaphores leaves one that was resized, and a wait that was turned away by that.
func (b *builder) semaphores() {
	holder, waiter := b.open("holder"), b.open("waiter")
	b.acquire(holder, command.Acquire{Space: command.SpaceSemaphore, Name: "pool", Permits: 3, Limit: 10})
	b.acquire(waiter, command.Acquire{Space: command.SpaceSemaphore, Name: "pool", Permits: 9, Limit: 10})
	for permits := uint64(9); permits >= 4; permits-- {
		b.do(b.app, command.OpResize, &command.Resize{Name: "pool", First: 10, Permits: permits})
	}
	b.acquire(waiter, command.Acquire{Space: command.SpaceSemaphore, Name: "pool", Permits: 2, Limit: 10})
}

// elections changes enough leaders for every generation of the summary of dropped history.
func (b *builder) elections() {
	leader, candidate := b.open("leader"), b.open("candidate")
	b.do(b.app, command.OpBounds, &command.Bounds{Events: many})
	for i := range generations {
		b.release(leader, b.acquire(leader, command.Acquire{Space: command.SpaceElection, Name: name("election", i)}))
	}
	b.acquire(leader, command.Acquire{Space: command.SpaceElection, Name: "primary", Value: []byte("leader:80"), Score: 2})
	b.acquire(candidate, command.Acquire{Space: command.SpaceElection, Name: "primary", Value: []byte("candidate:80"), Score: 1})
}

// generations is how many changed names fill the summary of dropped history until it merges them into ranges.
const generations = 4 * many

// fences leaves fences that are in use, waited for, idle and deleted.
func (b *builder) fences() {
	first, second := b.open("first"), b.open("second")
	for i := range 2 * many {
		run := command.Acquire{Space: command.SpaceFence, Name: name("fence", i), Score: uint64(i + 1)}
		running := b.acquire(first, run)
		run.Score++
		if i%100 == 0 {
			b.acquire(second, run)
			continue
		}
		b.release(first, running)
		if i%2 == 1 {
			b.do(b.app, command.OpDelete, &command.Delete{Kind: command.RecordFence, Name: run.Name})
		}
	}
}

// reservations leaves holds that have reserved room for a key.
func (b *builder) reservations() {
	if b.version < version.Second {
		return
	}
	holder := b.open("holder")
	for i := range many {
		guard := b.acquire(holder, command.Acquire{Name: name("reserving", i)})
		b.do(holder, command.OpReserve, &command.Reserve{Guard: guard, Key: name("reserved", i)})
	}
}

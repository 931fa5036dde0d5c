//go:build upgrade

package main

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
)

// fillLocks stores names that are free but keep their last token.
func fillLocks(d *dataset) {
	for range 3 {
		h := must(d.Mutex(d.name("free")).Lock(d.ctx))
		d.note("token", h.Token())
		check(h.Unlock(d.ctx))
		l := must(d.Election(d.name("vacant")).Campaign(d.ctx, nil))
		d.note("epoch", l.Epoch())
		check(l.Resign(d.ctx))
	}
	s := d.Semaphore(d.name("resized"), 3)
	check(must(s.Acquire(d.ctx, 3)).Unlock(d.ctx))
	check(s.Resize(d.ctx, 5))
	check(d.Fence().Admit(d.ctx, d.name("fence"), 41))
}

func readLocks(d *dataset) {
	if !d.restored {
		usage := must(d.Mutex(d.name("free")).Info(d.ctx)).Usage
		usage.Vacant = 0 // grows with time
		d.unchanged("usage", usage)
	}
	d.unchanged("permits", must(d.Semaphore(d.name("resized"), 5).Info(d.ctx)).Permits)
}

func useLocks(d *dataset) {
	h := must(d.Mutex(d.name("free")).TryLock(d.ctx))
	expectNext(d, "token", h.Token())
	check(h.Unlock(d.ctx))
	l := must(d.Election(d.name("vacant")).Campaign(d.ctx, nil))
	expectNext(d, "epoch", l.Epoch())
	check(l.Resign(d.ctx))
	check(must(d.Semaphore(d.name("resized"), 5).TryAcquire(d.ctx, 5)).Unlock(d.ctx))
	expectError("an old token at the fence", d.Fence().Admit(d.ctx, d.name("fence"), 40), lock.ErrStaleToken)
	expectError("the last token at the fence", d.Fence().Admit(d.ctx, d.name("fence"), 41), nil)
}

// holds acquires each kind of lock in s, or reclaims it after a resume.
func holds(d *dataset, s *session.Session) map[string]lock.Token {
	opts := []lock.Option{lock.WithSession(s), lock.WithOwner("night shift")}
	tokens := map[string]lock.Token{
		"held": must(d.Mutex(d.name("held")).Lock(d.ctx, opts...)).Token(),
		"read": must(d.RWMutex(d.name("read")).RLock(d.ctx, opts...)).Token(),
		"led":  must(d.Election(d.name("led")).Campaign(d.ctx, []byte("here"), election.WithSession(s))).Epoch(),
	}
	maps.Insert(tokens, must(d.LockAll(d.ctx, []string{d.name("left"), d.name("right")}, opts...)).Tokens())
	maps.Insert(tokens, must(d.Semaphore(d.name("shared"), 3).Acquire(d.ctx, 2, opts...)).Tokens())
	return tokens
}

// fillSession stores a suspended session with its locks and an ephemeral key.
func fillSession(d *dataset) {
	s := must(d.Session(d.ctx, late))
	d.note("tokens", holds(d, s))
	must(d.KV(d.name("")).Put(d.ctx, "ephemeral", []byte("alive"), kv.Ephemeral(s)))
	d.note("session", s.ID())
	d.note("secret", s.Secret())
	check(s.Suspend(d.ctx))
}

func readSession(d *dataset) {
	if d.restored {
		return
	}
	for _, name := range []string{"held", "read", "left", "right"} {
		d.unchanged("holders of "+name, must(d.Mutex(d.name(name)).Info(d.ctx)).Holders)
	}
	d.unchanged("holders of permits", must(d.Semaphore(d.name("shared"), 3).Info(d.ctx)).Holders)
	d.unchanged("leader", must(d.Election(d.name("led")).Leader(d.ctx)))
	d.unchanged("ephemeral key", must(d.KV(d.name("")).Get(d.ctx, "ephemeral")))
	var mine session.Info
	for _, s := range collect(d.Admin().Sessions(d.ctx)) {
		if s.ID == noted[session.ID](d, "session") {
			mine, mine.Left = s, 0
		}
	}
	d.unchanged("suspended session", mine)
}

// keepsLeases reports whether the locks of a long session are still taken, although the session is gone.
func (d *dataset) keepsLeases() bool { return d.succeeded }

// takeKeptLock checks that a lock stays taken until it is revoked, and then gets a token above last.
func takeKeptLock(d *dataset, name string, last lock.Token) {
	m := d.Mutex(d.name(name))
	expectError("the kept lock "+name, errorOf(m.TryLock(d.ctx)), lock.ErrLocked)
	check(m.RevokeUnsafe(d.ctx, "its holder is gone"))
	h := must(m.TryLock(d.ctx))
	expect(h.Token() > last, "token of %s: %d after %d", name, h.Token(), last)
	check(h.Unlock(d.ctx))
}

func useSession(d *dataset) {
	s, err := d.Resume(d.ctx, noted[session.ID](d, "session"), noted[[]byte](d, "secret"))
	if d.restored {
		expectError("resume after a restore", err, session.ErrNotFound)
		if d.keepsLeases() {
			for _, name := range []string{"held", "read", "left", "right"} {
				tokens := noted[map[string]lock.Token](d, "tokens")
				takeKeptLock(d, name, max(tokens[name], tokens[d.name(name)]))
			}
			expectError("permits of the old session", errorOf(d.Semaphore(d.name("shared"), 3).TryAcquire(d.ctx, 2)), lock.ErrLocked)
			awaitDeletion(d, d.KV(d.name("")), "ephemeral")
			return
		}
		s = must(d.Session(d.ctx, late))
	} else {
		check(err)
		expectError("a lock of the session", errorOf(d.Mutex(d.name("held")).TryLock(d.ctx)), lock.ErrLocked)
	}
	now := holds(d, s)
	for name, was := range noted[map[string]lock.Token](d, "tokens") {
		expect(now[name] > was, "token of %s: %d after %d", name, now[name], was)
	}
	check(s.Close(d.ctx))
	awaitDeletion(d, d.KV(d.name("")), "ephemeral")
	check(must(d.Mutex(d.name("held")).TryLock(d.ctx)).Unlock(d.ctx))
}

func passBarrier(d *dataset) uint64 {
	b := d.Barrier(d.name("barrier"), 1)
	generation := must(b.Enter(d.ctx))
	check(b.Leave(d.ctx))
	return generation
}

func fillBarriers(d *dataset) {
	check(d.Latch(d.name("open"), 1).CountDown(d.ctx))
	check(d.Latch(d.name("closed"), 3).CountDown(d.ctx))
	passBarrier(d)
}

func useBarriers(d *dataset) {
	check(d.Latch(d.name("open"), 1).Wait(d.ctx))
	l := d.Latch(d.name("closed"), 3)
	check(l.CountDown(d.ctx))
	brief, cancel := context.WithTimeout(d.ctx, 300*time.Millisecond)
	defer cancel()
	expect(errors.Is(l.Wait(brief), context.DeadlineExceeded), "a latch of 3 does not wait after 2")
	check(l.CountDown(d.ctx))
	check(l.Wait(d.ctx))
	expectEqual("generation", passBarrier(d), 2)
}

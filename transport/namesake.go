package transport

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/quic-go/quic-go"
)

// namesakePatience is how long the node that a name belongs to is asked whether it
// still lives, before a newer start of that name elsewhere is believed.
const namesakePatience = time.Second

// namesakeError says that two living nodes have one name, and which of them goes on:
// the first, if the other found it alive when it began; the one that began later, if
// they meet only after a partition (protocol 31).
type namesakeError struct {
	Name string
	Addr string // what peers of the node that goes on dial

	stale    bool // the refused one began earlier
	sameAddr bool // the refused one has Addr too
}

// setBackAdvice explains a refusal for which looksSetBack is true.
const setBackAdvice = "if the node was restarted after its clock was set back, it joins when the old connections have timed out; " +
	"if this lasts for a minute, give each node its own name and address"

// looksSetBack reports whether the two nodes are probably one. Without a directory, a node takes its boot number
// from the clock, so it can seem older than its own crashed process.
func (e *namesakeError) looksSetBack() bool { return e.stale && e.sameAddr }

// Error gives the name, the address of its holder and the next step.
func (e *namesakeError) Error() string {
	if e.looksSetBack() {
		return fmt.Sprintf("the name %q is held by a process with a later start time at the same address %s: %s", e.Name, e.Addr, setBackAdvice)
	}
	return fmt.Sprintf("the name %q is that of a living node at %s: give each node a name of its own", e.Name, e.Addr)
}

// Is makes the refusal of an older start stale.
func (e *namesakeError) Is(target error) bool { return e.stale && target == errStale }

// sole returns why a peer may not have its name now, if another start of it lives.
func (t *Transport) sole(ctx context.Context, who Peer) error {
	if err := t.reserveName(who); err != nil {
		return err
	}
	if err := t.outlives(ctx, who); err != nil {
		return err
	}
	return t.unique(ctx, who)
}

// outlives refuses an older start of a name while a newer one lives: while that is
// connected, or answers where it was last. Only a whole handshake comes here, so that
// late packets of a dead process cannot bring it back; and raft has a refusal of its own
// for a directory that was rolled back (protocol 29).
func (t *Transport) outlives(ctx context.Context, who Peer) error {
	t.mu.Lock()
	newer := t.newer(who)
	last := target{name: who.Name}
	if p := t.peers[who.Name]; p != nil && p.boot > who.Boot {
		last.addr, last.boot = p.addr, p.boot
	}
	t.mu.Unlock()
	if last.boot == 0 {
		return nil
	}
	addr := last.addr.String()
	if newer == nil {
		// At its own address the older one has answered just now, so nobody else can be there.
		if last.addr == who.Addr || !t.present(ctx, last) {
			return nil
		}
	} else {
		addr = newer.peer.Addr.String()
	}

	refusal := &namesakeError{Name: who.Name, Addr: addr, stale: true, sameAddr: addr == who.Addr.String()}
	t.warn(who, refusal)
	return refusal
}

// newer is a connection of a newer start of the same name. The caller holds t.mu.
func (t *Transport) newer(who Peer) *link {
	for l := range t.links {
		if l.peer.Name == who.Name && l.peer.Boot > who.Boot && l.conn.Context().Err() == nil {
			return l
		}
	}
	return nil
}

// present asks a start of a node whether it lives. Any answer says yes.
func (t *Transport) present(ctx context.Context, at target) bool {
	ctx, cancel := context.WithTimeout(ctx, namesakePatience)
	defer cancel()
	// Not by connect, which would wait for a dial of that name that goes on: it may be the one that asks.
	l, err := t.dial(ctx, at, ctl)
	return err == nil && l.conn.Context().Err() == nil
}

// unique refuses a newer start of a name while the node that has it answers elsewhere:
// a start at the same address, or while the first does not answer, is a restart, and
// takes the name over.
func (t *Transport) unique(ctx context.Context, who Peer) error {
	first, ok := t.lookup(target{name: who.Name})
	if !ok || first.boot >= who.Boot || first.addr == netip.AddrPortFrom(who.Addr.Addr().Unmap(), who.Addr.Port()) || t.seenBoot(who) {
		return nil
	}
	// A client that took the name while its member was down would answer in that member's place.
	if holder := t.current(who.Name, ctl); holder != nil && holder.client {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, namesakePatience)
	defer cancel()
	// Nobody answers this method: that the node refuses it is what shows that it lives.
	_, err := t.Call(ctx, who.Name, "transport/present", nil)
	if remote := (*RemoteError)(nil); err != nil && !errors.As(err, &remote) {
		return nil
	}
	return &namesakeError{Name: who.Name, Addr: first.addr.String()}
}

// seenBoot reports whether that start, or a later one, has been taken in already.
func (t *Transport) seenBoot(who Peer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[who.Name]
	return p != nil && p.boot >= who.Boot
}

// Namesake returns why the peers do not let this node in, if the last one that was
// asked said that another living node has its name; else nil.
func (t *Transport) Namesake() error {
	if e := t.namesake.Load(); e != nil {
		return e
	}
	return nil
}

// noteNamesake keeps what a refused dial says of our own name.
func (t *Transport) noteNamesake(err error) {
	app, ok := errors.AsType[*quic.ApplicationError](err)
	if !ok || !app.Remote || app.ErrorMessage == "" || app.ErrorCode != connNamesake && app.ErrorCode != connSuperseded {
		return
	}
	told := &namesakeError{Name: t.cfg.Name, Addr: app.ErrorMessage, stale: app.ErrorCode == connSuperseded}
	told.sameAddr = told.Addr == t.Self().Addr.String()
	t.namesake.Store(told)
	t.warn(t.Self(), told)
}

// meetNamesake notes that another process of our name answers at an address: where all nodes have one
// name there is nobody else who could tell us.
func (t *Transport) meetNamesake(addr string) {
	met := &namesakeError{Name: t.cfg.Name, Addr: addr}
	t.namesake.Store(met)
	t.warn(t.Self(), met)
}

// maxWarned bounds the refusals that are remembered as logged; beyond it they are logged again.
const maxWarned = 64

// warn logs a refusal once for each pair of addresses, because dials repeat.
func (t *Transport) warn(refused Peer, why *namesakeError) {
	if !t.firstWarning(fmt.Sprint(refused.Name, refused.Addr, why.Addr)) {
		return
	}

	if why.looksSetBack() {
		t.log.Warn("a node's name is held by a process with a later start time at the same address: "+setBackAdvice, "name", refused.Name, "addr", why.Addr)
		return
	}
	t.log.Warn("two nodes have one name: give each a name of its own", "name", refused.Name, "goes on", why.Addr, "is not let in", refused.Addr.String())
}

// firstWarning records a warning and reports whether it has not been logged yet.
func (t *Transport) firstWarning(key string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	known := t.warned[key]
	if !known && len(t.warned) == maxWarned {
		clear(t.warned)
	}
	t.warned[key] = true
	return !known
}

// explanation is what a peer is told beside the code.
func explanation(err error) string {
	if e, ok := errors.AsType[*namesakeError](err); ok {
		return e.Addr
	}
	if e, ok := errors.AsType[*tooOldError](err); ok {
		return e.Error()
	}
	if errors.Is(err, errClientsFull) {
		return clientsFull
	}
	return ""
}

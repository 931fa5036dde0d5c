package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/session"
)

// line is a directory in which clients stand in line. Each has one key in it, with the
// next number, that goes when its session ends. The lowest key is served. Everybody else
// watches the key before its own and no other, so that one client wakes up when one leaves.
type line struct{ keys *kv.KV }

// place is a key in the line.
type place struct {
	keys    *kv.KV
	session *session.Session
	entry   kv.Entry
	looks   int // how often it had to read the whole line
}

// stand returns when everybody before has left.
func (l line) stand(ctx context.Context, s *session.Session, value []byte) (*place, error) {
	p := &place{keys: l.keys, session: s}
	var err error
	if p.entry, err = l.keys.Append(ctx, "", value, kv.Ephemeral(s)); err != nil {
		if errors.Is(err, consensus.ErrUnknown) { // the key may be there, for nobody
			p.giveUp(ctx, func(ctx context.Context) (kv.Entry, error) { return consensus.Retry[kv.Entry](ctx, err) })
		}
		return nil, fmt.Errorf("stand in line: %w", err)
	}
	if err := p.wait(ctx); err != nil {
		p.giveUp(ctx, p.known)
		return nil, fmt.Errorf("wait in line: %w", err)
	}
	return p, nil
}

func (p *place) known(context.Context) (kv.Entry, error) { return p.entry, nil }

func (p *place) wait(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	lost := p.session.Context()
	defer context.AfterFunc(lost, func() { cancel(context.Cause(lost)) })()
	for {
		before, err := p.before(ctx)
		if err != nil || before == "" {
			return err
		}
		// Whoever was before may have died in line, and then others are still before him: look again.
		if err := p.gone(ctx, before); err != nil {
			return err
		}
	}
}

// before returns the key before this one; "" if it is the first.
func (p *place) before(ctx context.Context) (key string, err error) {
	p.looks++
	for e, err := range p.keys.Scan(ctx, "") {
		if err != nil {
			return "", err
		}
		if e.Key == p.entry.Key {
			return key, nil
		}
		key = e.Key
	}
	return "", consensus.ErrSessionExpired // with it the key has gone
}

// gone returns when a key is not there any more.
func (p *place) gone(ctx context.Context, key string) error {
	there := false
	for c, err := range p.keys.Watch(ctx, key) {
		switch {
		case err != nil && ctx.Err() != nil: // node.Run would take the watch's own error for an orderly end
			return context.Cause(ctx)
		case err != nil:
			return err
		case c.Kind == kv.Init:
			there = true
		case c.Kind == kv.Delete, c.Kind == kv.Synced && !there:
			return nil
		}
	}
	return context.Cause(ctx)
}

// leave lets the next one in line go on.
func (p *place) leave(ctx context.Context) error {
	_, err := p.keys.Delete(ctx, p.entry.Key)
	if err != nil {
		p.giveUp(ctx, p.known)
	}
	return err
}

// giveUp takes the key out of the line though ctx has ended: it would hold up everybody
// behind it for as long as the session lives. If it is not to be had, the session has to go.
func (p *place) giveUp(ctx context.Context, find func(context.Context) (kv.Entry, error)) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	e, err := find(ctx)
	if err == nil {
		_, err = p.keys.Delete(ctx, e.Key)
	}
	if err != nil {
		_ = p.session.Close(ctx) // whatever the answer: without one it expires
	}
}

// length is how many stand in line, the first included.
func (l line) length(ctx context.Context) (n int, err error) {
	for _, err := range l.keys.Scan(ctx, "") {
		if err != nil {
			return 0, err
		}
		n++
	}
	return n, nil
}

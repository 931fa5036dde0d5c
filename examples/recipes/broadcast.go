package main

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
)

// Broadcast sends a message to every node that listens, as Redis users do with PUBLISH and SUBSCRIBE.
// Each message is a write of the same key, so a topic stores only its last one.
type Broadcast struct {
	Keys  *kv.KV
	Topic string
}

// Send returns once the message is committed. It does not wait for the listeners.
func (b Broadcast) Send(ctx context.Context, message []byte) error {
	_, err := b.Keys.Put(ctx, b.Topic, message, kv.TTL(time.Minute)) // an idle topic leaves no key
	return err
}

// Listen calls receive with each message, once and in the same order on every node, until ctx ends.
// It calls reset whenever it may have missed messages: at the start, and after it has fallen behind the
// cluster's history. Every message that is sent after that call is received, or followed by another reset.
func (b Broadcast) Listen(ctx context.Context, reset func(), receive func(message []byte)) error {
	for {
		if err := b.follow(ctx, reset, receive); !errors.Is(err, kv.ErrCompacted) {
			return err
		}
	}
}

// follow does not use kv.Resync, which would not report a missed message whose key has expired.
func (b Broadcast) follow(ctx context.Context, reset func(), receive func(message []byte)) error {
	started := false
	for c, err := range b.Keys.WatchKey(ctx, b.Topic) {
		switch {
		case err != nil:
			return err
		case c.Kind == kv.Synced && !started:
			started = true
			reset()
		case c.Kind == kv.Put:
			receive(c.Entry.Value)
		}
	}
	return nil
}

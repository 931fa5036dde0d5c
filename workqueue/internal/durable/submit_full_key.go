package durable

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// maxFullKeys bounds the fair keys of a queue whose refusals are remembered.
const maxFullKeys = 1024

// fullKey is a fair key that has just refused a submission. Its callers ask the cluster one at a time, so that any
// number of them leave the outbox to other keys. As with fullness, a refusal also answers those that were waiting
// before it was asked for. submitter.mu guards the fields.
type fullKey struct {
	turn  chan struct{} // holds an element while a caller asks
	until time.Duration // up to when another refusal is expected; 0 once there was another outcome

	// The latest refused submission.
	number   uint64
	least    load // its size, in the measures that the refusal depends on
	headroom command.Headroom
	result   command.Result
}

// soleKey returns the fair key of all tasks of s, if its answer depends only on the room that they find.
func (s *submission) soleKey() (key string, ok bool) {
	key = s.tasks[0].FairKey
	for i := range s.tasks {
		if s.tasks[i].FairKey != key {
			return "", false
		}
	}
	return key, s.needsOnlyRoom()
}

// enterByKey is enter, except that a submission to a full key first waits for its turn.
func (b *submitter) enterByKey(ctx context.Context, s *submission) ([]queuetype.TaskID, error) {
	key, ok := s.soleKey()
	if !ok {
		return b.enter(ctx, s)
	}

	k, err := b.awaitTurn(ctx, key, s)
	if err != nil {
		return nil, err
	}
	if k != nil {
		defer func() { <-k.turn }()
	}

	s.probes = k != nil
	ids, err := b.enter(ctx, s)
	switch {
	case errors.Is(err, queuetype.ErrFull) && s.refusedByKey():
		b.noteFullKey(key, s)
	case k != nil:
		b.noteNoRefusal(k, ctx.Err() != nil)
	}
	return ids, err
}

// noteNoRefusal lets new callers of a key ask without a turn, and also the waiting ones unless the call was abandoned.
// Those that are next in turn may then all be about to give up, so only a new caller would get an answer for the rest.
func (b *submitter) noteNoRefusal(k *fullKey, abandoned bool) {
	now := b.engine.now()
	b.mu.Lock()
	defer b.mu.Unlock()

	if abandoned {
		k.until = min(k.until, now)
	} else {
		k.until = 0
	}
}

// refusedByKey reports whether a limit of its fair key has refused s, which has ended.
func (s *submission) refusedByKey() bool {
	r := s.place.reply
	return r != nil && r.err == nil && sparesOtherKeys(r.results[s.place.part])
}

// awaitTurn returns the key once the caller has its turn, or nil if the key is not known to be full. The error may be
// a refusal that another caller has got meanwhile.
func (b *submitter) awaitTurn(ctx context.Context, key string, s *submission) (*fullKey, error) {
	if !b.anyFullKey.Load() {
		return nil, nil
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	k, arrived := b.fullKeys[key], b.entered
	if now := b.engine.now(); k == nil || now >= k.until {
		if !b.full.expectsRefusal(now) {
			b.fullKeys = nil
			b.anyFullKey.Store(false)
		}
		return nil, nil
	}
	if err := b.overloaded(s); err != nil {
		return nil, err
	}

	hasTurn := false
	b.waitOutside(s, func() {
		select {
		case k.turn <- struct{}{}:
			hasTurn = true
		case <-ctx.Done():
		}
	})

	resembles := len(s.tasks) >= k.least.tasks && s.size >= k.least.bytes && s.headroom <= k.headroom
	switch {
	case !hasTurn:
		return nil, b.engine.Ledger.Unserved(ctx)
	case k.until == 0:
		<-k.turn
		return nil, nil
	case k.number > arrived && resembles:
		<-k.turn
		b.countRefusal(k.result)
		return nil, refused(k.result)
	}
	return k, nil
}

// noteFullKey records that the fair key of s has refused it.
func (b *submitter) noteFullKey(key string, s *submission) {
	now := b.engine.now()
	b.mu.Lock()
	defer b.mu.Unlock()

	k := b.fullKeys[key]
	if k == nil {
		if len(b.fullKeys) >= maxFullKeys {
			maps.DeleteFunc(b.fullKeys, func(_ string, k *fullKey) bool { return now >= k.until })
		}
		if len(b.fullKeys) >= maxFullKeys {
			return
		}
		if b.fullKeys == nil {
			b.fullKeys = map[string]*fullKey{}
		}
		k = &fullKey{turn: make(chan struct{}, 1)}
		b.fullKeys[key] = k
		b.anyFullKey.Store(true)
	}

	k.until = now + fullLasts
	if s.number < k.number {
		return
	}
	k.number, k.least, k.headroom = s.number, load{len(s.tasks), s.size}, s.headroom
	k.result = s.place.reply.results[s.place.part]
	if strings.HasPrefix(k.result.Exhausted(), command.KeyFullText) {
		k.least.bytes = 0
	}
}

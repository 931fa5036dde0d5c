package site

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/callctx"
	"github.com/clatter-go/clatter/internal/display"
)

const (
	// cursorRoom is the most bytes of a cursor without its two prefixes. It has one key in base64.
	cursorRoom = 576 + kv.MaxKey*4/3
	// mergeBytes limits the transactions that a mirror forms itself. On a slow link, the renewals of all
	// nodes wait for a whole command.
	mergeBytes = 128 << 10
	// heardInterval is the least time between writes that only say that the source was heard.
	heardInterval = time.Second
)

var errLongKey = invalid("a key is too long for the copy")

// edit is the change of one key, which is relative to the mirror's prefixes.
type edit struct {
	key    string
	value  []byte
	delete bool
}

// step leads the copy to the source's state at rev. It has whole transactions.
type step struct {
	edits []edit
	bytes int // of the values
	rev   kv.Rev
	heard time.Time
	last  lastChange // up to rev
	term  uint64     // of the source before the step was read; 0 if unknown

	repair bool // the edits are the differences between copy and source, and may be split
}

func (s *step) add(e edit) { s.edits, s.bytes = append(s.edits, e), s.bytes+len(e.value) }

// fitsWithCursor reports whether that much fits into one transaction beside the cursor.
func (m *mirror) fitsWithCursor(edits, size int) bool {
	return edits < kv.MaxOps && size+cursorRoom+6*(len(m.from)+len(m.to)) <= kv.MaxValue // JSON makes at most 6 bytes of one
}

// follow applies the source's changes after the cursor until it fails. It returns nil if it has repaired
// the copy, the link has changed or termRefresh has passed, and must then be called again.
func (m *mirror) follow(ctx context.Context) error {
	term, err := m.remote.term(ctx, termRefresh)
	if err != nil {
		return err
	}
	checked := m.remote.client.currentLink()
	if found, err := m.checkContinuity(ctx); err != nil {
		return err
	} else if found == rolledBack {
		return m.repair(ctx)
	}
	began := time.Now()
	ctx, cancel := context.WithCancel(ctx)
	steps := make(chan step, kv.MaxOps)
	var ended error // read after steps is closed
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel()
	from := m.cursor.Load()
	reader.Go(func() {
		defer close(steps)
		ended = m.read(ctx, from, checked, steps)
	})

	for next, open := <-steps; open; {
		// Whatever arrived during the last commit shares the next one.
		batch, carried := next, false
		for !carried && len(steps) > 0 {
			next = <-steps
			if carried = batch.bytes+next.bytes > mergeBytes || !m.fitsWithCursor(len(batch.edits)+len(next.edits), batch.bytes+next.bytes); !carried {
				batch = step{edits: append(batch.edits, next.edits...), bytes: batch.bytes + next.bytes, rev: next.rev, heard: next.heard, last: next.last}
			}
		}
		if len(batch.edits) > 0 || batch.heard.Sub(m.cursor.Load().Heard).Abs() >= heardInterval {
			if m.cursor.Load().Stale() { // the checks of other mirrors have left this one out
				m.loop = loopCheck{}
			}
			batch.term = term
			if err := m.apply(ctx, batch); errors.Is(err, consensus.ErrOverloaded) && !errors.Is(err, consensus.ErrUnknown) {
				return m.skipAhead(ctx, batch, err)
			} else if err != nil {
				return err
			}
			if err := m.checkLoop(ctx); err != nil || time.Since(began) >= termRefresh {
				return err
			}
		}
		if !carried {
			next, open = <-steps
		}
	}
	return ended
}

// read sends each transaction of the source, and each sign of life, as a step. It returns nil once the
// link is no longer the checked one, because the source may have been rolled back in between.
func (m *mirror) read(ctx context.Context, start *cursor, checked *link, steps chan<- step) error {
	var s step
	from, last := start.Rev, start.Last
	for c, err := range m.remote.KV("").Watch(ctx, m.from, kv.From(from)) {
		if err != nil || checked == nil || m.remote.client.currentLink() != checked {
			return err
		}
		if c.Kind != kv.Synced {
			key := strings.TrimPrefix(c.Entry.Key, m.from)
			s.add(edit{key, c.Entry.Value, c.Kind == kv.Delete})
			last.Any = counterOf(c.Rev)
			if c.Kind != kv.Delete {
				last.put(key, c.Entry)
			}
		}
		if len(s.edits) > 0 && !c.Last {
			continue
		}
		from = max(from, c.Rev)
		s.rev, s.heard, s.last = from, time.Now(), last
		select {
		case steps <- s:
			s = step{}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return context.Cause(ctx)
}

// apply commits a step, so that a crash after any of its writes leaves a state to continue from.
//
// A step that fits into a transaction only without the cursor is one transaction of the source. It
// is committed before the cursor: a successor repeats it, which changes nothing. A larger one, or a
// repair above mergeBytes, is split, and the copy counts as not synced meanwhile.
func (m *mirror) apply(ctx context.Context, s step) error {
	for _, e := range s.edits {
		if len(m.to)+len(e.key) > kv.MaxKey {
			return fmt.Errorf(
				"%w: %s would have more than %d bytes: use a shorter local prefix, or a shorter key at the source",
				errLongKey, display.Quote(m.from+e.key), kv.MaxKey)
		}
	}

	next := cursor{MirrorInfo: m.cursor.Load().MirrorInfo, Genesis: m.remote.client.Genesis(), Term: s.term, Last: s.last}
	next.MirrorStatus = MirrorStatus{Rev: s.rev, Synced: true, Heard: s.heard}
	if m.fitsWithCursor(len(s.edits), s.bytes) && (!s.repair || s.bytes <= mergeBytes) {
		return m.commit(ctx, s.edits, &next)
	}

	split := s.repair || len(s.edits) > kv.MaxOps || s.bytes > kv.MaxValue
	if c := m.cursor.Load(); c.Genesis == 0 || (c.Synced && split) {
		if err := m.markUnsynced(ctx); err != nil {
			return err
		}
	}

	for rest := s.edits; len(rest) > 0; {
		n, size := 1, len(rest[0].value)
		for ; n < min(len(rest), kv.MaxOps) && (!split || size+len(rest[n].value) <= mergeBytes); n++ {
			size += len(rest[n].value)
		}
		if err := m.commit(ctx, rest[:n], nil); err != nil {
			return err
		}
		rest = rest[n:]
	}

	return m.commit(ctx, nil, &next)
}

// markUnsynced makes this mirror, or its successor, repair the copy.
func (m *mirror) markUnsynced(ctx context.Context) error {
	next := *m.cursor.Load()
	if next.Synced { // the repair may be what frees a full store
		ctx = callctx.WithWorkHeadroom(ctx)
	}
	next.Synced, next.Genesis = false, m.remote.client.Genesis()
	return m.commit(ctx, nil, &next)
}

// commit writes edits and, unless it is nil, the cursor in one transaction under the leadership.
func (m *mirror) commit(ctx context.Context, edits []edit, next *cursor) error {
	_, err := m.local.Txn(ctx, func(tx *kv.Tx) error {
		guard := []kv.PutOption{m.guard} // one guards the whole transaction
		if next != nil {
			tx.Put(MirrorPrefix+m.to, next.encode(), guard...)
			guard = nil
		}
		for _, e := range edits {
			if e.delete {
				tx.Delete(m.to+e.key, guard...)
			} else {
				tx.Put(m.to+e.key, e.value, guard...)
			}
			guard = nil
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("write the copy: %w", err)
	}
	if next != nil {
		m.cursor.Store(next)
	}
	return nil
}

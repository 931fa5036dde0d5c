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
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/seam/callctx"
)

const (
	// cursorRoom is the most bytes of a cursor without its two prefixes. It has one key in base64.
	cursorRoom = 672 + kv.MaxKey*4/3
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

	rev     kv.Rev // at the source; 0 in a repair
	expiry  command.Expiry
	expired bool
}

// editOf returns the edit that an event below a prefix describes.
func editOf(event *command.Event, prefix string) (edit, error) {
	var c command.Change
	err := command.Decode(event.Body, &c)
	return edit{
		key: strings.TrimPrefix(c.Entry.Key, prefix), value: c.Entry.Value, delete: event.Kind == command.EventDelete,
		rev: kv.Rev(event.Rev), expiry: c.Expiry, expired: c.Expired,
	}, err
}

// step leads the copy to the source's state at rev. It has whole transactions.
type step struct {
	edits []edit
	bytes int // of the values
	rev   kv.Rev
	era   command.Era // of rev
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
// the copy or found it damaged, the link has changed or termRefresh has passed, and must then be called again.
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
	if err := m.checkCopy(ctx, ownChanges{}); err != nil {
		return err
	}
	if m.damage != intact {
		return m.repairDamage(ctx)
	}
	if m.expiries == nil {
		if err := m.loadExpiries(ctx); err != nil {
			return err
		}
	}

	ctx, cancel := context.WithCancel(ctx)
	in := inflow{steps: make(chan step, kv.MaxOps), reports: make(chan expiryReport)}
	var readers sync.WaitGroup
	defer readers.Wait()
	defer cancel()
	from := m.cursor.Load()
	readers.Go(func() {
		defer close(in.steps)
		in.ended = m.read(ctx, from, checked, in.steps)
	})
	if m.expiries != nil {
		since := m.expiries.since
		readers.Go(func() { m.pollExpiries(ctx, since, in.reports) })
	}
	return m.applySteps(ctx, &in, term)
}

// inflow is what arrives from the source.
type inflow struct {
	steps   chan step
	ended   error // read after steps is closed
	carried *step // taken from steps, but left out of the last batch
	reports chan expiryReport
}

// applySteps is the loop of follow.
func (m *mirror) applySteps(ctx context.Context, in *inflow, term uint64) error {
	for began := time.Now(); ; {
		batch, err := m.nextBatch(ctx, in)
		if batch == nil {
			return err
		}
		if len(batch.edits) == 0 && batch.heard.Sub(m.cursor.Load().Heard).Abs() < heardInterval {
			continue
		}

		if m.cursor.Load().Stale() { // the checks of other mirrors have left this one out
			m.loop = loopCheck{}
		}
		batch.term = term
		if err := m.apply(ctx, *batch); errors.Is(err, consensus.ErrOverloaded) && !errors.Is(err, consensus.ErrUnknown) {
			return m.skipAhead(ctx, *batch, err)
		} else if err != nil {
			return err
		}
		if m.damage != intact {
			return m.recordDamage(ctx)
		}
		if err := m.checkLoop(ctx); err != nil || time.Since(began) >= termRefresh {
			return err
		}
	}
}

// nextBatch waits for a step, and merges it with those that arrived during the last commit. It renews
// expiring keys meanwhile, and also between steps that never pause. It returns nil if the steps have ended.
func (m *mirror) nextBatch(ctx context.Context, in *inflow) (*step, error) {
	batch := in.carried
	for in.carried = nil; ; {
		select {
		case r := <-in.reports:
			m.expiries.learn(r)
		default:
		}
		more, err := m.renew(ctx)
		if err != nil {
			return nil, err
		}
		if batch != nil {
			break
		}
		if more && len(in.steps) == 0 {
			continue
		}

		select {
		case r := <-in.reports:
			m.expiries.learn(r)
		case first, open := <-in.steps:
			if !open {
				return nil, in.ended
			}
			batch = &first
		}
	}

	for len(in.steps) > 0 {
		next := <-in.steps
		size := batch.bytes + next.bytes
		if size > mergeBytes || !m.fitsWithCursor(len(batch.edits)+len(next.edits), size) {
			in.carried = &next
			break
		}
		next.edits, next.bytes = append(batch.edits, next.edits...), size
		*batch = next
	}
	return batch, nil
}

// read sends each transaction of the source, and each sign of life, as a step. It returns nil once the
// link is no longer the checked one, because the source may have been rolled back in between.
func (m *mirror) read(ctx context.Context, start *cursor, checked *link, steps chan<- step) error {
	var s step
	from, era, last := start.Rev, start.era(), start.Last
	for u, err := range m.remote.keeper.Watch(ctx, command.TopicKeys, m.from, command.Rev(from)) { // unlike kv, it tells expiries
		if err != nil {
			return fmt.Errorf("watch the source: %w", err)
		}
		if checked == nil || m.remote.client.currentLink() != checked {
			return nil
		}
		if !u.Synced {
			e, err := editOf(&u.Event, m.from)
			if err != nil {
				return err
			}
			s.add(e)
			last.note(era, e)
		}
		if len(s.edits) > 0 && !u.Event.Last {
			continue
		}
		from = max(from, kv.Rev(u.Rev))
		s.rev, s.era, s.heard, s.last = from, era, time.Now(), last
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
// is announced, and committed before the cursor: a successor repeats it, which changes nothing. A larger one, or a
// repair above mergeBytes, is split, and the copy counts as not synced meanwhile.
func (m *mirror) apply(ctx context.Context, s step) error {
	for _, e := range s.edits {
		if len(m.to)+len(e.key) > kv.MaxKey {
			return fmt.Errorf(
				"%w: %s would have more than %d bytes: use a shorter local prefix, or a shorter key at the source",
				errLongKey, display.Quote(m.from+e.key), kv.MaxKey)
		}
	}

	next := cursor{MirrorInfo: m.cursor.Load().MirrorInfo, Genesis: m.remote.client.Genesis(), Term: s.term, Era: s.era, Last: s.last}
	next.MirrorStatus = MirrorStatus{Rev: s.rev, Synced: true, Heard: s.heard}
	if m.fitsWithCursor(len(s.edits), s.bytes) && (!s.repair || s.bytes <= mergeBytes) {
		return m.commit(ctx, s.edits, &next)
	}

	split := s.repair || len(s.edits) > kv.MaxOps || s.bytes > kv.MaxValue
	if c := m.cursor.Load(); c.Genesis == 0 || (c.Synced && split) {
		if err := m.markUnsynced(ctx); err != nil {
			return err
		}
	} else if c.Synced {
		if err := m.announce(ctx, s.edits); err != nil {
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

	next.Synced = m.damage != written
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

// commit writes the cursor, unless it is nil, and then the edits in one transaction under the leadership.
// Afterwards it checks the copy.
func (m *mirror) commit(ctx context.Context, edits []edit, next *cursor) error {
	if next != nil {
		next.Checked, next.Edits = m.checked, len(edits)
	}
	rev, err := m.local.Txn(ctx, func(tx *kv.Tx) error {
		opts := []kv.PutOption{m.guard} // one guards the whole transaction
		if next != nil {
			tx.Put(MirrorPrefix+m.to, next.encode(), opts...)
			opts = nil
		}
		for _, e := range edits {
			switch lifetime := m.expiries.write(e); {
			case e.delete:
				tx.Delete(m.to+e.key, opts...)
			case lifetime > 0: // in real time, because the source's goes on during a local outage
				tx.Put(m.to+e.key, e.value, append(opts, kv.Retain(lifetime))...)
			default:
				tx.Put(m.to+e.key, e.value, opts...)
			}
			opts = nil
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("write the copy: %w", err)
	}
	if next != nil {
		m.cursor.Store(next)
	}
	return m.checkCopy(ctx, ownChanges{after: rev - min(rev, kv.Rev(len(edits))), last: rev})
}

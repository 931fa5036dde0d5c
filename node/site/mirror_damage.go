package site

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/wait"
)

// This file finds the changes of a copy that its mirror did not make. After each of its transactions, the
// mirror reads the local history of the copy, which must show that transaction and nothing else. The next
// cursor stores how far it has read. So a successor, or a reader of the status, can check the rest: there,
// the mirror's own transactions are the one that wrote the cursor, and one that the cursor announces.

// damage is what has happened to a copy besides the mirror's writes. Higher values take precedence.
type damage int

const (
	intact    damage = iota
	unchecked        // the history cannot tell
	expired          // a key has expired before the source deleted it
	written          // someone else has put or deleted a key
)

// ownChanges identifies the transactions of a mirror in the history of its copy.
type ownChanges struct {
	after, last kv.Rev // one has the revisions above after, up to last
	announced   digest // another has these edits
}

// digest is a checksum of edits. It is 0 only for none.
type digest uint64

func (d digest) with(e edit) digest {
	sum := crc32.Update(uint32(d), crc32.IEEETable, fmt.Appendf(nil, "%q %t %d ", e.key, e.delete, len(e.value)))
	return 1<<32 | digest(crc32.Update(sum, crc32.IEEETable, e.value))
}

// announce stores the digest of edits that will be committed without the cursor.
func (m *mirror) announce(ctx context.Context, edits []edit) error {
	next := *m.cursor.Load()
	next.Announced = 0
	for _, e := range edits {
		next.Announced = next.Announced.with(e)
	}
	if next.Announced == m.cursor.Load().Announced { // by a predecessor
		return nil
	}
	return m.commit(callctx.WithWorkHeadroom(ctx), nil, &next) // the edits may be what frees a full store
}

// copyHistory reads the local history of a copy.
type copyHistory struct {
	local *lease.Keeper
	to    string
	old   command.Staleness
	until kv.Rev // unless it is 0, later changes are left out
}

// examine judges the changes after a revision, and returns the revision up to which it has read.
func (h copyHistory) examine(ctx context.Context, from kv.Rev, own ownChanges) (found damage, upTo kv.Rev, _ error) {
	missing := own.last - own.after
	var other digest // of the present transaction, unless its revisions are the mirror's
	for more := true; more && found != written; {
		q := &command.Query{Kind: command.QueryHistory, Topic: command.TopicKeys, Name: h.to, Rev: command.Rev(from)}
		res, err := h.local.QueryStale(ctx, q, h.old)
		if err == nil && res.Code == command.Compacted {
			return max(found, unchecked), from, nil
		}
		var list command.EventList
		if err == nil {
			err = decodeAnswer(res, &list)
		}
		if err != nil {
			return found, from, fmt.Errorf("check the copy: %w", err)
		}

		for i := range list.Events {
			e := &list.Events[i]
			if h.until != 0 && kv.Rev(e.Rev) > h.until {
				return found, h.until, nil
			}
			if rev := kv.Rev(e.Rev); rev > own.after && rev <= own.last && e.Last == (rev == own.last) {
				missing--
				continue
			}

			change, err := editOf(e, h.to)
			switch other = other.with(change); {
			case err != nil:
				return found, from, fmt.Errorf("check the copy: %w", err)
			case !e.Last:
				continue
			case change.expired:
				found = max(found, expired)
			case other != own.announced:
				found = written
			}
			other = 0
		}
		from, more = kv.Rev(res.Rev), res.N != 0
	}
	if missing != 0 { // a deletion found no key, so the revisions were not all the mirror's
		found = max(found, unchecked)
	}
	return found, from, nil
}

// sinceCursor judges the changes that the writer of a stored cursor had not checked.
func (h copyHistory) sinceCursor(ctx context.Context, c *cursor) (_ damage, upTo kv.Rev, _ error) {
	if c.Checked == 0 {
		return unchecked, 0, nil
	}
	return h.examine(ctx, c.Checked, ownChanges{c.stored, c.stored + kv.Rev(c.Edits), c.Announced})
}

// checkCopy looks for damage since the last check. Only a comparison with the source clears what it finds.
func (m *mirror) checkCopy(ctx context.Context, own ownChanges) error {
	if m.damage != intact {
		return nil
	}
	return m.noteDamage(copyHistory{local: m.keeper, to: m.to}.examine(ctx, m.checked, own))
}

func (m *mirror) noteDamage(found damage, upTo kv.Rev, err error) error {
	if m.damage = found; found == intact && err == nil {
		m.checked = upTo
	}
	return err
}

// restartChecks forgets all damage. The caller must then read the whole copy.
func (m *mirror) restartChecks(ctx context.Context) error {
	rev, err := ask.Revision(m.to).From(ctx, m.keeper)
	if err != nil {
		return fmt.Errorf("check the copy: %w", err)
	}
	m.damage, m.checked = intact, kv.Rev(rev)
	return nil
}

// recordDamage marks a copy that others have written as not synced, so that their values are not taken
// for evidence that the source has lost data. It needs no link to the source.
func (m *mirror) recordDamage(ctx context.Context) error {
	if m.damage != written {
		return nil
	}
	if m.warned.Allow("written", time.Minute) {
		m.log.Warn("the keys of a mirror were changed locally, so it compares all keys and undoes that")
	}
	next := *m.cursor.Load()
	if !next.Synced {
		return nil
	}
	next.Synced = false
	return m.commit(callctx.WithWorkHeadroom(ctx), nil, &next)
}

// repairDamage repairs the copy, but not so often that a local writer could keep the link busy.
func (m *mirror) repairDamage(ctx context.Context) error {
	if err := m.recordDamage(ctx); err != nil {
		return err
	}
	if pause := time.Until(m.nextRepair); pause > 0 && !wait.Sleep(ctx, pause) {
		return context.Cause(ctx)
	}
	began := time.Now()
	err := m.repair(ctx)
	m.nextRepair = time.Now().Add(max(mirrorRetry, min(time.Since(began), mirrorSilence)))
	return err
}

// checkedCursor reads the cursor of the copy, which counts as not synced if the copy has been damaged since.
// A node that may read only the cursor relies on the mirror to notice that.
func (h copyHistory) checkedCursor(ctx context.Context) (cursor, error) {
	q := ask.KeyAndRevision(MirrorPrefix + h.to).Named("read keys")
	key, err := q.Answer(h.local.QueryStale(ctx, &q.Raw, h.old))
	if err == nil && !key.Found {
		err = kv.ErrNotFound
	}
	if err != nil {
		return cursor{}, err
	}
	c := decodeCursor(kv.Entry{Key: key.Entry.Key, Value: key.Entry.Value, Rev: kv.Rev(key.Entry.Rev)})
	if !c.Synced {
		return c, nil
	}

	h.until = kv.Rev(key.Rev) // the mirror may have written again by now
	found, _, err := h.sinceCursor(ctx, &c)
	if err != nil && !errors.Is(err, consensus.ErrDenied) {
		return cursor{}, err
	}
	// During a cut, keys expire as they do at the source.
	c.Synced = found != written && (found != expired || c.Stale())
	return c, nil
}

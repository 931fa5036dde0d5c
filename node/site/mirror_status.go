package site

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/seam/primitive"
)

// MirrorPrefix, followed by a mirror's local prefix, names its election and the key of its progress.
const MirrorPrefix = "clatter.mirror/"

// MirrorStatus says how current a mirror is.
type MirrorStatus struct {
	// Rev is the revision of the source up to which every change has been copied.
	Rev kv.Rev `json:"rev"`
	// Synced is false while the copy may be a mix of several states of the source: during the first
	// copy and during a repair. It is also false from a local change of the copy until its repair. It stays true
	// during a cut.
	Synced bool `json:"synced"`
	// Heard is when the source last confirmed Rev, by the clock of the node that mirrors. It advances
	// every few seconds while the mirror runs and the source has a quorum.
	Heard time.Time `json:"heard"`
	// Refused is true while the mirror keeps its copy from a source whose state was replaced, and which
	// may lack data of the copy. See [MirrorInfo.FollowKey].
	Refused bool `json:"refused,omitempty"`
}

// MirrorInfo describes a mirror in this cluster.
type MirrorInfo struct {
	Site string `json:"site"`
	From string `json:"from"`
	To   string `json:"to"`
	MirrorStatus
}

// FollowKey returns the local key that overrules a refusal. Once it is written, with any value, the
// mirror makes the copy equal to the source's present keys, which deletes what the source lacks. The
// mirror then removes the key. A key that was written before the refusal has no effect.
func (m MirrorInfo) FollowKey() string { return MirrorPrefix + m.To + followSuffix }

// mirrorSilence is how long a working mirror may go without advancing Heard.
const mirrorSilence = 15 * time.Second

// Stale reports whether the source has not been heard for 15 s: the site is cut off or has no
// quorum, or no node runs the mirror.
func (s MirrorStatus) Stale() bool { return time.Since(s.Heard) > mirrorSilence }

// cursor is the value of a mirror's key, as JSON.
type cursor struct {
	MirrorInfo
	Genesis uint64 `json:"genesis,string"`

	// The cursors of older releases lack these fields.
	Term          uint64      `json:"term,omitempty"` // a Raft term of the source in which it had Rev, or an earlier one
	Era           command.Era `json:"era,omitzero"`   // of Rev; read it with era
	Last          lastChange  `json:"last,omitzero"`
	RefusedSource sourceID    `json:"refused_source,omitzero"`
	Checked       kv.Rev      `json:"checked,omitempty"`   // see mirror.checked
	Edits         int         `json:"edits,omitempty"`     // of the copy that follow the cursor in its transaction
	Announced     digest      `json:"announced,omitempty"` // of edits that follow in a transaction of their own

	stored    kv.Rev // the local revision of the key, if the cursor was read from it
	malformed error  // if set, only To is valid
}

// era returns the era of Rev. The cursors of older releases have none, and their revisions show it.
func (c *cursor) era() command.Era {
	return cmp.Or(c.Era, command.Era{Incarnation: command.IncarnationOf(command.Rev(c.Rev))})
}

func (c *cursor) encode() []byte {
	b, _ := json.Marshal(c) // strings, numbers and a current time always encode
	return b
}

func decodeCursor(e kv.Entry) (c cursor) {
	to := strings.TrimPrefix(e.Key, MirrorPrefix)
	if json.Unmarshal(e.Value, &c) != nil || c.To != to || !isLabel(c.Site) || c.Genesis == 0 || (c.Synced && c.Rev == 0) {
		c = cursor{malformed: invalid("the key %s is not the status of a mirror: "+
			"mirror into another prefix, or, if nothing else uses the key, delete it and the copy to start over",
			display.Quote(e.Key))}
		c.To = to
	}
	c.stored = e.Rev
	return c
}

// cursors yields the cursors in a cluster's store whose local prefix begins with below, in order.
func cursors(ctx context.Context, store *kv.KV, below string, opts ...kv.ReadOption) iter.Seq2[cursor, error] {
	return func(yield func(cursor, error) bool) {
		for e, err := range store.Scan(ctx, MirrorPrefix+below, opts...) {
			if err != nil {
				yield(cursor{}, err)
				return
			}
			if strings.HasSuffix(strings.TrimPrefix(e.Key, MirrorPrefix), "/") && !yield(decodeCursor(e), nil) {
				return
			}
		}
	}
}

// Mirrored returns the status of this site's mirror at the local prefix to. It reads only the local
// cluster, so it works on any node and during a cut. The error is [kv.ErrNotFound] until
// [Remote.Mirror] has first reached the site.
func (r *Remote) Mirrored(ctx context.Context, to string) (MirrorStatus, error) {
	c, err := r.readCursor(ctx, to)
	if err != nil {
		return MirrorStatus{}, fmt.Errorf("status of the mirror at %s: %w", display.Quote(to), err)
	}
	return c.MirrorStatus, nil
}

func (r *Remote) readCursor(ctx context.Context, to string) (cursor, error) {
	dir := r.client.dir
	if dir.ctx.Err() != nil {
		return cursor{}, context.Cause(dir.ctx)
	}
	c, err := copyHistory{local: primitive.Keeper(dir.node), to: to}.checkedCursor(ctx)
	if err != nil {
		return cursor{}, err
	}
	if c.malformed == nil && c.Site != r.Name() {
		return c, invalid("it mirrors site %s, not %s", c.Site, display.Name(r.Name()))
	}
	return c, c.malformed
}

// Mirrors lists the mirrors in this cluster by local prefix, including those that no node runs now.
// With kv.Stale it needs no quorum.
func (s *Sites) Mirrors(ctx context.Context, opts ...kv.ReadOption) (all []MirrorInfo, err error) {
	if s.dir.ctx.Err() != nil {
		return nil, fmt.Errorf("list mirrors: %w", context.Cause(s.dir.ctx))
	}
	local := s.dir.node.KV("")
	for c, err := range cursors(ctx, local, "", opts...) {
		if err == nil && c.Synced {
			history := copyHistory{local: primitive.Keeper(s.dir.node), to: c.To}
			if len(opts) > 0 { // they allow an old state, and the cursor is recent enough for them
				history.old = command.Staleness{MaxAge: consensus.AnyAge, AtLeast: command.Rev(c.stored)}
			}
			c, err = history.checkedCursor(ctx)
		}
		if errors.Is(err, kv.ErrNotFound) { // it has just been removed
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("list mirrors: %w", err)
		}
		if c.malformed == nil {
			all = append(all, c.MirrorInfo)
		}
	}
	return all, nil
}

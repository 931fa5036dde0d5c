package ui

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/audit"
	"github.com/clatter-go/clatter/node/internal/inside"
)

const maxValueBytes = 64 << 10

// keyRow is a key or a directory. Keys are arbitrary bytes, which JSON cannot carry, so the browser
// refers to them by ID.
type keyRow struct {
	ID      string     `json:"id"` // the key, percent-encoded
	Key     string     `json:"key"`
	Name    string     `json:"name"` // the last part of Key
	Dir     bool       `json:"dir,omitempty"`
	Bytes   int        `json:"bytes"`
	Rev     uint64     `json:"rev,string"`
	Created uint64     `json:"created,string"`
	Session session.ID `json:"session,omitzero"`
	Value   *value     `json:"value,omitempty"`
}

func keyRowOf(e *command.KeyEntry) keyRow {
	name := e.Key[strings.LastIndexByte(strings.TrimSuffix(e.Key, "/"), '/')+1:]
	return keyRow{
		ID: url.PathEscape(e.Key), Key: display.Text(e.Key), Name: display.Text(name), Dir: e.Rev == 0,
		Bytes: len(e.Value), Rev: uint64(e.Rev), Created: uint64(e.Created), Session: session.ID(e.Session),
	}
}

func parseKey(id string) (string, error) {
	key, err := url.PathUnescape(id)
	if err != nil || len(key) > kv.MaxKey {
		return "", fmt.Errorf("%w: %s is not a percent-encoded key of at most %d bytes", consensus.ErrInvalid, display.Quote(id), kv.MaxKey)
	}
	return key, nil
}

// keys lists one level of the tree: what begins with a prefix, up to the next slash.
func (d *dashboard) keys(ctx context.Context, r request) (any, error) {
	prefix, err := parseKey(r.Get("prefix"))
	if err != nil {
		return nil, err
	}
	after, err := parseKey(r.Get("after"))
	if err != nil {
		return nil, err
	}
	if err := r.checkVisible(prefix); err != nil {
		return nil, err
	}
	page, stale, err := d.children(ctx, prefix, after)
	if err != nil {
		return nil, fmt.Errorf("list keys below %s: %w", display.Quote(prefix), err)
	}
	v := list[keyRow]{Stale: stale}
	for i := range page.Entries {
		if e := &page.Entries[i]; e.Key > after {
			v.Rows = append(v.Rows, keyRowOf(e))
		}
	}
	if page.More {
		v.Next = url.PathEscape(max(page.After, after))
	}
	return v, nil
}

// children reads one page of a directory, and the key that equals the prefix if there is one.
func (d *dashboard) children(ctx context.Context, prefix, after string) (page command.KeyList, stale bool, err error) {
	key := ask.Key(prefix)
	for {
		// A scan that continues needs a recent revision, which the read of any key returns.
		exact, _, err := d.ask(ctx, &key.Raw)
		if err != nil {
			return page, false, err
		}
		scan := ask.Children(prefix, after, exact.Rev, pageSize)
		res, stale, err := d.ask(ctx, &scan.Raw)
		if err != nil {
			return page, false, err
		}
		if res.Code == command.Compacted && ctx.Err() == nil {
			continue
		}
		if page, err = scan.Answer(res, nil); err != nil {
			return page, false, err
		}
		if e, err := key.Answer(exact, nil); err == nil {
			page.Entries = append([]command.KeyEntry{e}, page.Entries...)
		}
		return page, stale, nil
	}
}

func (d *dashboard) key(ctx context.Context, r request) (any, error) {
	key, err := parseKey(r.Get("id"))
	if err != nil {
		return nil, err
	}
	if err := r.checkVisible(key); err != nil {
		return nil, err
	}
	e, _, err := d.query(ctx, ask.Key(key))
	if err != nil {
		return nil, fmt.Errorf("key %s: %w", display.Quote(key), err)
	}
	row := keyRowOf(&e)
	if r.readValues {
		row.Value = valueOf(e.Value, maxValueBytes)
	}
	return row, nil
}

// deleteKey deletes the revision that the user saw, and fails if the key has changed since.
func (d *dashboard) deleteKey(ctx context.Context, a arguments) (string, error) {
	key, err := parseKey(a.ID)
	if err != nil {
		return "", err
	}
	rev, err := strconv.ParseUint(a.Rev, 10, 64)
	if err != nil || rev == 0 {
		return "", fmt.Errorf("%w: %s is not a revision", consensus.ErrInvalid, display.Quote(a.Rev))
	}
	if _, err = d.node.KV("").Delete(ctx, key, kv.IfRev(kv.Rev(rev))); err == nil {
		inside.Audit(ctx, d.node, audit.DeleteKey, key)
	}
	return "Deleted key " + display.Text(request{}.shown(key)), err
}

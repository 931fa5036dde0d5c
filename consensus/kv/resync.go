package kv

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/wait"
)

// Resync makes a watch go on where it would end with [ErrCompacted]. It reads the prefix again and
// yields the difference from what it has yielded so far, as one transaction: a Delete for each key
// that is gone, a Put for each key with another revision, and then Synced. All of these have
// [Change].Resynced set. A restore gives every key another revision.
//
// The watcher always arrives at the current state, but may not see each step: a key that was created
// and deleted in the gap is not reported. The watch keeps a copy of the entries in memory.
func Resync() ReadOption { return func(o *read) { o.resync = true } }

// overloadPause is how long a resynchronisation waits after this node has refused it.
const overloadPause = time.Second

// watchResyncing is watch with [Resync].
func (k *KV) watchResyncing(ctx context.Context, prefix string, o read, yield func(Change) bool) error {
	known, started, more := mirror{}, false, true
	deliver := func(c Change) bool {
		known.apply(c)
		started, more = true, yield(c)
		return more
	}
	err := k.watch(ctx, prefix, o, deliver)
	for more && started && (errors.Is(err, ErrCompacted) || errors.Is(err, consensus.ErrOverloaded)) {
		if errors.Is(err, consensus.ErrOverloaded) {
			if !wait.Sleep(ctx, overloadPause) {
				return context.Cause(ctx)
			}
		}
		err = k.resync(ctx, prefix, read{exact: o.exact}, known, deliver)
	}
	return err
}

// resync delivers the difference between known and the current state, and watches on from there.
func (k *KV) resync(ctx context.Context, prefix string, o read, known mirror, deliver func(Change) bool) error {
	all, rev, err := k.scan(ctx, command.QueryScan, prefix, o)
	if err != nil {
		return err
	}
	var current []Entry
	for e := range all.Drain() {
		if o.wants(prefix, k.relative(e.Key)) {
			current = append(current, k.entry(e))
		}
	}
	for _, c := range append(known.difference(current, Rev(rev)), Change{Kind: Synced, Rev: Rev(rev)}) {
		c.Resynced = true
		if !deliver(c) {
			return nil
		}
	}
	o.from, o.resume = rev, true
	return k.watch(ctx, prefix, o, deliver)
}

// mirror is the state that a watcher has been told, by key.
type mirror map[string]Entry

func (m mirror) apply(c Change) {
	switch c.Kind {
	case Init, Put:
		c.Entry.Value = bytes.Clone(c.Entry.Value) // the watcher may modify its own
		m[c.Entry.Key] = c.Entry
	case Delete:
		delete(m, c.Entry.Key)
	}
}

// difference returns the changes that lead from m to the entries of revision rev, deletes first.
func (m mirror) difference(current []Entry, rev Rev) []Change {
	gone := maps.Clone(m)
	var puts, changes []Change
	for _, e := range current {
		delete(gone, e.Key)
		if prev, had := m[e.Key]; !had {
			puts = append(puts, Change{Kind: Put, Entry: e})
		} else if prev.Rev != e.Rev {
			puts = append(puts, Change{Kind: Put, Entry: e, Prev: &prev})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(gone)) {
		prev := gone[key]
		changes = append(changes, Change{Kind: Delete, Entry: Entry{Key: key, Rev: rev}, Prev: &prev})
	}
	if changes = append(changes, puts...); len(changes) > 0 {
		changes[len(changes)-1].Last = true
	}
	return changes
}

package matrix

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
)

func init() {
	row(feature{
		name:     "key_lifetimes",
		packages: []string{"consensus/kv"},
		detail:   true,
		workload: useKeyLifetimes,
		promises: promises{
			"extended": "Touch gives a key a new TTL, and a write with KeepTTL keeps that.",
			"watched":  "WatchKey starts with the key's value, and with no longer key.",
			"deleted":  "DeletePrefix deletes every key with the prefix.",
		},
	})
}

func useKeyLifetimes(name string) program {
	return func(p *process) (step, error) {
		store := p.KV(name + "/" + p.Name() + "/")
		return func(ctx context.Context, c *call) error {
			_, err := store.Txn(ctx, func(tx *kv.Tx) error {
				tx.Put("k", []byte("a"), kv.TTL(time.Hour))
				tx.Put("k2", nil)
				return nil
			})
			if err == nil {
				err = extendAndWatch(ctx, c, store)
			}
			if errors.Is(err, kv.ErrNotFound) && c.undone() {
				return nil
			}
			if err != nil {
				return err
			}
			deleted, err := store.DeletePrefix(ctx, "k")
			c.check("deleted", err != nil || deleted == 2 || c.undone(), "it counted %d keys", deleted)
			return p.frees(err)
		}, nil
	}
}

func extendAndWatch(ctx context.Context, c *call, store *kv.KV) error {
	if _, err := store.Touch(ctx, "k", kv.TTL(3*time.Hour)); err != nil {
		return c.frees(err)
	}
	if _, err := store.Put(ctx, "k", []byte("a"), kv.KeepTTL()); err != nil {
		return c.frees(err)
	}
	left, err := store.TTL(ctx, "k")
	if err != nil {
		return err
	}
	c.check("extended", left > 2*time.Hour || c.undone(), "%v are left", left)
	var seen string
	for change, err := range store.WatchKey(ctx, "k") {
		if err != nil {
			return err
		}
		if change.Kind != kv.Init {
			break
		}
		seen += change.Entry.Key + "=" + string(change.Entry.Value)
	}
	c.check("watched", seen == "k=a" || c.undone(), "it started with %q", seen)
	return nil
}

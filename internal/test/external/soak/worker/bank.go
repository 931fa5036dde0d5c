//go:build linux

package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// Each site has a bank: accounts whose balances add up to zero, and a key that counts the transfers.
const (
	bankPrefix = "bank/"
	versionKey = "version"
	accounts   = 5
)

func startBank(ctx context.Context, w *worker) {
	bank := w.node.KV(bankPrefix)
	w.write(ctx, 3*time.Second, func(ctx context.Context) {
		transfer(ctx, bank, w.site)
		finish(scanBank(ctx, bank, event.Scan, w.site))
	})
	w.serve(ctx, "View", func() error {
		view, err := kv.MapOf[slowNumber](bank).View(ctx, "")
		if err != nil {
			return err
		}
		defer view.Close()
		for s, err := range view.Updates(ctx) {
			if err != nil {
				return err
			}
			e := event.Event{Kind: event.View, Key: w.site}
			for key, value := range s.All() {
				tally(&e, key, int64(value))
			}
			record(e)
		}
		return nil
	})
}

func transfer(ctx context.Context, bank *kv.KV, site string) {
	pair, amount := rand.Perm(accounts), 1+rand.Int64N(1000)
	deltas := map[string]int64{strconv.Itoa(pair[0]): -amount, strconv.Itoa(pair[1]): amount, versionKey: 1}
	call := begin(event.Event{Kind: event.Transfer, Key: site})
	_, err := bank.Txn(ctx, func(tx *kv.Tx) error {
		for key, delta := range deltas {
			e, err := tx.Get(key)
			if err != nil && !errors.Is(err, kv.ErrNotFound) {
				return err
			}
			next := number(e.Value) + delta
			tx.Put(key, encode(next))
			if key == versionKey {
				call.N = next
			}
		}
		return nil
	})
	finish(call, err)
}

func scanBank(ctx context.Context, bank *kv.KV, kind event.Kind, site string) (event.Event, error) {
	e := event.Event{Kind: kind, Start: now(), Key: site}
	for entry, err := range bank.Scan(ctx, "") {
		if err != nil {
			return e, err
		}
		tally(&e, entry.Key, number(entry.Value))
	}
	return e, nil
}

// tally adds one key of a bank to the observation e.
func tally(e *event.Event, key string, value int64) {
	if key == versionKey {
		e.N = value
	} else {
		e.Sum += value
	}
}

//go:build upgrade

package main

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
)

// order is an application's type, for the values that the library encodes.
type order struct {
	ID    int
	Items []string
	Price float64
}

var anOrder = order{42, []string{"tea", "milk"}, 3.5}

func awaitDeletion(d *dataset, store *kv.KV, key string) {
	eventually("the end of key "+key, func() bool { return errors.Is(errorOf(store.Get(d.ctx, key)), kv.ErrNotFound) })
}

func fillKeys(d *dataset) {
	store := d.KV(d.name("keys/"))
	d.note("first revision", must(store.Put(d.ctx, "changed", []byte("1"))))
	must(store.Put(d.ctx, "changed", []byte("2")))
	must(store.Put(d.ctx, "deleted", []byte("3")))
	must(store.Delete(d.ctx, "deleted"))
	must(store.Put(d.ctx, "empty", nil))
	must(store.Put(d.ctx, "größer/than a page", bytes.Repeat([]byte{0, 1, 0xff}, 23_000))) // exceeds a snapshot reader's buffer
	must(store.Put(d.ctx, "lasting", []byte("4"), kv.TTL(late)))
	must(store.Put(d.ctx, "expired", []byte("5"), kv.TTL(time.Millisecond)))
	awaitDeletion(d, store, "expired")
	must(store.Txn(d.ctx, func(tx *kv.Tx) error {
		tx.Put("both/a", []byte("6"))
		tx.Put("both/b", []byte("7"))
		return nil
	}))
	must(kv.MapOf[order](store).Put(d.ctx, "typed", anOrder))
	d.note("named put", must(store.Put(d.ctx, "named", []byte("8"), kv.OnceKey(d.name("put")))))
	must(store.Append(d.ctx, "line/", []byte("9")))
	last := must(store.Append(d.ctx, "line/", []byte("10"))).Key
	d.note("last appended", last)
	d.note("last revision", must(store.Delete(d.ctx, last))) // its sequence number must not be reused
}

func readKeys(d *dataset) {
	store := d.KV(d.name("keys/"))
	entries := collect(store.Scan(d.ctx, ""))
	values := map[string][]byte{}
	for _, e := range entries {
		values[e.Key] = e.Value
	}
	d.unchanged("values", values)
	expectEqual("keys", len(entries), 9)
	if d.restored {
		return
	}
	d.unchanged("entries", entries)
	if d.busy {
		return
	}
	var history []kv.Change
	for c, err := range store.Watch(d.ctx, "", kv.From(noted[kv.Rev](d, "first revision"))) {
		check(err)
		if c.Kind != kv.Synced {
			history = append(history, c)
		}
		if c.Rev >= noted[kv.Rev](d, "last revision") {
			break
		}
	}
	d.unchanged("history", history)
	expectEqual("changes", len(history), 15)
}

func useKeys(d *dataset) {
	store := d.KV(d.name("keys/"))
	typed, _, err := kv.MapOf[order](store).Get(d.ctx, "typed")
	expectEqual("typed value", must(typed, err), anOrder)
	again := must(store.Put(d.ctx, "named", []byte("8"), kv.OnceKey(d.name("put"))))
	expectEqual("revision of a repeated put", again, noted[kv.Rev](d, "named put"))
	next := must(store.Append(d.ctx, "line/", nil))
	expect(next.Key > noted[string](d, "last appended"), "sequential key %s was reused", next.Key)
	expect(next.Rev > noted[kv.Rev](d, "last revision"), "revision %d was reused", next.Rev)
}

func fillCounters(d *dataset) {
	c := d.Counter(d.name("counter"))
	must(c.Add(d.ctx, 7, counter.OnceKey(d.name("add"))))
	must(c.CompareAndSwap(d.ctx, 7, -1<<40))
	must(c.Add(d.ctx, -5))
	for range 1500 { // into the second block
		d.note("id", must(c.Next(d.ctx)))
	}
}

func useCounters(d *dataset) {
	c := d.Counter(d.name("counter"))
	expectEqual("result of a repeated add", must(c.Add(d.ctx, 7, counter.OnceKey(d.name("add")))), 7)
	expectEqual("value", must(c.Get(d.ctx)), -1<<40-5)
	id := must(c.Next(d.ctx))
	expect(id > noted[uint64](d, "id"), "id %d was reused", id)
}

// yearly refills so slowly that no token returns during a test.
func yearly(tokens int) limit.Limit {
	return limit.Limit{Rate: float64(tokens), Per: 365 * 24 * time.Hour, Mode: limit.Strict}
}

func fillLimiter(d *dataset) {
	l := d.Limiter(d.name("limiter"), yearly(10))
	must(l.Allow(d.ctx, "ann", 1))
	check(l.Set(d.ctx, yearly(20)))
	expectEqual("tokens left", must(l.Allow(d.ctx, "bob", 7)).Remaining, 13)
}

func useLimiter(d *dataset) {
	err := errorOf(d.Limiter(d.name("limiter"), yearly(30)).Allow(d.ctx, "bob", 1))
	other, ok := errors.AsType[*limit.MismatchError](err)
	expect(ok && other.Have.Rate == 20 && other.Have.Per == yearly(20).Per, "a limit other than the stored one: error %v", err)
	left := 12
	if d.restored && d.Level < 3 { // earlier backups have no buckets
		left = 19
	}
	expectEqual("tokens left", must(d.Limiter(d.name("limiter"), yearly(10)).Allow(d.ctx, "bob", 1)).Remaining, left)
}

func pay(d *dataset, key, input string, result order, failure error) (order, bool, error) {
	return once.Do(d.ctx, d.Node, d.name(key), func(context.Context, lock.Token) (order, error) { return result, failure },
		once.Input([]byte(input)), once.CacheErrors(func(error) bool { return true }))
}

func fillOnce(d *dataset) {
	_, _, err := pay(d, "paid", "card 1", anOrder, nil)
	check(err)
	_, _, err = pay(d, "refused", "card 2", order{}, errors.New("no credit"))
	expect(err != nil, "a refused payment succeeded")
}

func useOnce(d *dataset) {
	result, replayed, err := pay(d, "paid", "card 1", order{}, nil)
	expectEqual("result and whether it is replayed", []any{must(result, err), replayed}, []any{anOrder, true})
	_, _, err = pay(d, "paid", "card 3", order{}, nil)
	expectError("other input", err, once.ErrKeyReused)
	_, _, err = pay(d, "refused", "card 2", order{}, nil)
	kept, ok := errors.AsType[*once.ResultError](err)
	expect(ok && kept.Text == "no credit", "the error that was kept: %v", err)
}

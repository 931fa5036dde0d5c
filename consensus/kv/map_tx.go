package kv

import (
	"cmp"
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
)

// MapTx is a [Map] within one run of a transaction's function.
//
// The errors of its writes may be ignored: after one, the transaction cannot commit, and ends with it. Conditions such
// as [IfAbsent] are checked by the commit.
type MapTx[T any] struct {
	m  Map[T]
	tx *Tx
}

// In returns the map within a transaction. Its keys keep the map's prefix, whichever KV has begun the transaction. If
// that belongs to another node, every call is [github.com/clatter-go/clatter/consensus.ErrInvalid].
func (m Map[T]) In(tx *Tx) MapTx[T] { return MapTx[T]{m: m, tx: tx} }

// Get reads a value as the transaction sees it, like [Tx.Get]. The error is [ErrNotFound] if the key does not exist.
func (t MapTx[T]) Get(key string) (v T, err error) {
	if err := t.check(); err != nil {
		return v, fmt.Errorf("get %s: %w", display.Quote(key), err)
	}
	e, err := t.tx.get(t.m.kv, key)
	if err != nil {
		return v, err
	}
	return t.m.Decode(e)
}

// Put sets a value when the transaction commits. It replaces the whole value; to keep the stored fields that T lacks,
// use [MapTx.Update].
func (t MapTx[T]) Put(key string, v T, opts ...PutOption) error {
	if err := t.check(); err != nil {
		return t.fail(fmt.Errorf("put %s: %w", display.Quote(key), err))
	}
	b, err := t.m.encode(&v)
	if err != nil {
		return t.fail(fmt.Errorf("put %s as %T: %w", display.Quote(key), v, err))
	}
	t.tx.add(t.m.kv.write(command.KeyPut, key, b, opts))
	return nil
}

// Update lets fn change a value, and writes it when the transaction commits. The rules of [Map.Update] for missing keys,
// expiring keys and unknown fields apply. To leave a missing key alone, call [MapTx.Get] first, which costs no
// further read.
func (t MapTx[T]) Update(key string, fn func(*T) error, opts ...PutOption) error {
	if err := cmp.Or(t.check(), t.m.checkUpdate(fn)); err != nil {
		return t.fail(fmt.Errorf("update %s: %w", display.Quote(key), err))
	}
	return t.fail(t.m.update(t.tx, key, fn, opts))
}

// Delete removes a key when the transaction commits, like [Tx.Delete].
func (t MapTx[T]) Delete(key string, opts ...PutOption) error {
	if err := t.check(); err != nil {
		return t.fail(fmt.Errorf("delete %s: %w", display.Quote(key), err))
	}
	t.tx.add(t.m.kv.write(command.KeyDelete, key, nil, opts))
	return nil
}

func (t MapTx[T]) check() error { return cmp.Or(t.m.kv.check(), t.tx.admits(t.m.kv)) }

// fail keeps the transaction from committing its other writes, unless err is nil.
func (t MapTx[T]) fail(err error) error {
	if t.tx != nil && t.tx.failed == nil {
		t.tx.failed = err
	}
	return err
}

package main

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/consensus/kv"
)

// Decide proposes a value for key and returns the value that won. Every caller gets the same
// one, as long as nothing else writes the key. It is safe to call again after any error.
func Decide(ctx context.Context, keys *kv.KV, key string, proposal []byte) ([]byte, error) {
	_, err := keys.Put(ctx, key, proposal, kv.IfAbsent())
	if errors.Is(err, kv.ErrConflict) {
		e, err := keys.Get(ctx, key)
		return e.Value, err
	}
	if err != nil {
		return nil, err
	}
	return proposal, nil
}

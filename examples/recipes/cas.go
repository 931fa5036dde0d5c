package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/clatter-go/clatter/consensus/kv"
)

// Increment adds one to the decimal number at key by compare-and-swap, and returns the sum. It
// is lock-free: a caller that stalls blocks nobody, and a conflict means that another succeeded.
//
// After consensus.ErrUnknown the write may still happen, so a second call could count twice.
// Pass the error to consensus.Retry[kv.Rev] instead.
func Increment(ctx context.Context, keys *kv.KV, key string) (int64, error) {
	for {
		var n int64
		e, err := keys.Get(ctx, key)
		switch {
		case errors.Is(err, kv.ErrNotFound): // e.Rev is 0, which IfRev takes for "does not exist"
		case err != nil:
			return 0, err
		default:
			if n, err = strconv.ParseInt(string(e.Value), 10, 64); err != nil {
				return 0, fmt.Errorf("key %q holds no number: %w", key, err)
			}
		}
		_, err = keys.Put(ctx, key, strconv.AppendInt(nil, n+1, 10), kv.IfRev(e.Rev))
		if err == nil {
			return n + 1, nil
		}
		if !errors.Is(err, kv.ErrConflict) {
			return 0, err
		}
	}
}

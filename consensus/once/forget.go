package once

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/wire"
)

// Forget deletes the responses that [Handler] has stored for one caller, and returns their number. A repeat of such a
// request is then served anew. If the Handler has a [KeyPrefix], pass the same; other options have no effect.
//
// It reads all stored responses, a page at a time. A request that is being served may store its response afterwards,
// so refuse the caller's requests first. After an error, call it again.
//
// It does not find the responses that were stored before cluster version 9; they stay until they expire. An empty
// caller is [consensus.ErrInvalid].
func Forget(ctx context.Context, c Client, caller string, opts ...Option) (int, error) {
	deleted, err := forget(ctx, c, callerTag(caller), opts)
	if err != nil {
		return deleted, fmt.Errorf("forget the responses of %.80q: %w", caller, err)
	}
	return deleted, nil
}

func forget(ctx context.Context, c Client, tag []byte, opts []Option) (deleted int, _ error) {
	o, err := collect(opts)
	if err != nil {
		return 0, err
	}
	if missing(c) || tag == nil {
		return 0, fmt.Errorf("%w: the client is nil or the caller is empty", consensus.ErrInvalid)
	}
	store := c.KV(Prefix + o.prefix + requestKeys)

	for page := (kv.Page{More: true}); page.More; {
		if page, err = store.ScanPage(ctx, page.Next); err != nil {
			return deleted, err
		}

		found := slices.DeleteFunc(page.Entries, func(e kv.Entry) bool { return !hasTag(e, tag) })
		for batch := range slices.Chunk(found, kv.MaxOps) {
			_, err := store.Txn(ctx, func(tx *kv.Tx) error {
				for _, e := range batch {
					tx.Delete(e.Key)
				}
				return nil
			})
			if err != nil {
				return deleted, err
			}
			deleted += len(batch)
		}
	}
	return deleted, nil
}

// callerTag marks a caller's records without storing its name. It is nil for the unnamed caller. The tag is not part
// of the key, because nodes of all releases must find a response under the same one.
func callerTag(caller string) []byte {
	if caller == "" {
		return nil
	}
	sum := sha256.Sum256([]byte(caller))
	return sum[:16]
}

// hasTag reports whether e is a record with that tag. A value that does not decode was not written by Handler.
func hasTag(e kv.Entry, tag []byte) bool {
	var r ran
	return wire.UnmarshalValue(e.Value, &r) == nil && bytes.Equal(r.Caller, tag)
}

package outbox

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/seam/callctx"
)

// A receipt is the key that names the last batch of a table. It makes the hand-over exactly once:
//
//  1. Read the receipt, and settle its rows: delete them, or mark them with the batch number.
//  2. Read the rows that wait.
//  3. In one transaction, submit them and replace the receipt, if that is unchanged.
//
// Every submitted row is thus either settled or in the receipt, however many relays run and wherever
// they stop.
type receipt struct {
	batch    int64
	rows     []ref
	replaces uint64 // the revision of the receipt before

	// The batches between these two were lost in the last restore.
	lostAfter, lostBefore int64

	// These are not stored.
	identity int64
	rev      kv.Rev
	restored bool // the cluster may have had a restore since it stored the receipt before
}

const receiptFormat = 1

// restoreGap separates batch numbers after a restore from those that a delayed relay may yet write.
const restoreGap = 1 << 32

func (r *receipt) Fields(k *codec.Coder) {
	format := uint8(receiptFormat)
	k.Uint8(&format)
	if format != receiptFormat {
		k.Fail("unknown format")
	}
	k.Int64(&r.batch)
	k.Uint64(&r.replaces)
	k.Int64(&r.lostAfter)
	k.Int64(&r.lostBefore)
	if n := k.Count(len(r.rows)); k.Reading {
		r.rows = make([]ref, n)
	}
	for i := range r.rows {
		k.Int64(&r.rows[i].id)
		k.Int64(&r.rows[i].token)
	}
}

// next returns the receipt that follows r.
func (r receipt) next(rows []row) receipt {
	r.batch, r.replaces, r.rows = r.batch+1, uint64(r.rev), make([]ref, len(rows))
	for i := range rows {
		r.rows[i] = rows[i].ref
	}
	return r
}

// continuous reports whether the cluster has had no restore since it stored the receipt.
func (r *receipt) continuous() bool { return r.rev != 0 && !r.restored }

func (r *receipt) sameBatch(other *receipt) bool {
	return r.identity == other.identity && bytes.Equal(command.Encode(r), command.Encode(other))
}

func (r *receipt) namesAny(rows []row) bool {
	return slices.ContainsFunc(rows, func(x row) bool { return slices.Contains(r.rows, x.ref) })
}

// readReceipt returns revision 0 if the table has no receipt.
func (o *Outbox) readReceipt(ctx context.Context, identity int64) (receipt, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()

	// Unlike Get, a scan tells the era.
	key := o.key(receiptDir, identity)
	read, err := ask.FirstKey(key).Named("read the receipt").From(ctx, o.keeper)
	r := receipt{identity: identity}
	if err != nil || read.First.Key != key {
		return r, err
	}

	if command.Decode(read.First.Value, &r) != nil {
		return r, fmt.Errorf("key %q is damaged, or a newer release has written it", key)
	}
	r.rev, r.restored = kv.Rev(read.First.Rev), read.Era.Follows(command.Rev(r.replaces))
	return r, nil
}

// writeReceipt commits r together with what add submits, and sets its revision.
func (o *Outbox) writeReceipt(ctx context.Context, r *receipt, add func(context.Context, *kv.Tx) error, opts ...kv.TxnOption) (err error) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	r.rev, err = o.keys.Txn(ctx, func(tx *kv.Tx) error {
		if add != nil {
			if err := add(ctx, tx); err != nil {
				return err
			}
		}
		// It is the last write, so its revision is the transaction's.
		tx.Put(o.key(receiptDir, r.identity), command.Encode(r), kv.IfRev(kv.Rev(r.replaces)))
		return nil
	}, opts...)
	r.restored = r.replaces == 0 // otherwise the condition shows that there was none
	return err
}

// catchUp settles the table's current receipt, and handles a restore. If it reports a change, rows
// that were read before the call are out of date.
func (r *relay) catchUp(ctx context.Context, identity int64) (changed bool, _ error) {
	current, err := r.readReceipt(ctx, identity)
	if err != nil || (current.continuous() && current.rev == r.settled.rev && current.sameBatch(&r.settled)) {
		return false, err
	}
	for {
		if err := r.settle(ctx, current); err != nil || current.continuous() {
			return true, err
		}
		known := current.batch
		if current.rev == 0 {
			if known, err = r.inherit(ctx, identity); err != nil {
				return true, err
			}
		}
		highest, err := r.table.highest(ctx, "batch")
		if err != nil {
			return true, err
		}
		current = current.next(nil)
		current.batch = max(highest, known) + restoreGap
		current.lostAfter, current.lostBefore = known, current.batch
		// No row is tried without this small key, not even one that a handler waits for.
		if err := r.writeReceipt(callctx.WithWorkHeadroom(ctx), &current, nil); err != nil {
			return true, err
		}
	}
}

// inherit returns the last batch number that belongs to earlier identities of the table, and settles
// the rows that their receipts name. Receipts of other tables do no harm, because their tokens differ.
func (r *relay) inherit(ctx context.Context, identity int64) (int64, error) {
	h := r.table.header.Load()
	if h.identity != identity {
		return 0, kv.ErrConflict
	}
	if h.inherited == 0 {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	for e, err := range r.keys.Scan(ctx, r.dir(receiptDir)) {
		var earlier receipt
		if err == nil && e.Key != r.key(receiptDir, identity) && command.Decode(e.Value, &earlier) == nil {
			err = r.table.settle(ctx, earlier.rows, h.inherited, r.cfg.Keep)
		}
		if err != nil {
			return 0, err
		}
	}
	return h.inherited, nil
}

// settle makes the table agree with a receipt.
func (r *relay) settle(ctx context.Context, current receipt) error {
	err := r.table.settle(ctx, current.rows, current.batch, r.cfg.Keep)
	if err == nil && (current.lostBefore != r.settled.lostBefore || !current.continuous()) {
		r.rewind() // another relay may have replayed the rows already
		err = r.replay(ctx, &current)
	}
	if err == nil {
		r.settled = current
	}
	return err
}

func (r *relay) replay(ctx context.Context, current *receipt) error {
	n, err := r.table.replay(ctx, current.lostAfter, current.lostBefore)
	if n > 0 {
		r.rewind()
		r.log.Warn("outbox: the cluster was restored or replaced, so kept rows are relayed again", "rows", n)
	}
	return err
}

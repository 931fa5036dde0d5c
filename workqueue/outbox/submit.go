package outbox

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/seam/hidden"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/internal/check"
	"github.com/clatter-go/clatter/workqueue/internal/stored"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// MaxPayload is the size limit of an encoded payload. It leaves room for the relay's own write in
// the same commit.
const MaxPayload = kv.MaxValue - 1<<10

// Tx is a transaction in the outbox's database, such as a *sql.Tx. For one of pgx, see [Pgx].
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// Pgx adapts a pgx.Tx. [Open] can share its pool through pgx's stdlib.OpenDBFromPool.
func Pgx[Tag interface{ RowsAffected() int64 }](tx interface {
	Exec(ctx context.Context, query string, args ...any) (Tag, error)
}) Tx {
	if isNil(tx) {
		return nil
	}
	return execFunc(func(ctx context.Context, query string, args ...any) (sql.Result, error) {
		tag, err := tx.Exec(ctx, query, args...)
		if err != nil {
			return nil, err
		}
		return driver.RowsAffected(tag.RowsAffected()), nil
	})
}

type execFunc func(ctx context.Context, query string, args ...any) (sql.Result, error)

func (f execFunc) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return f(ctx, query, args...)
}

// Submit inserts a row in tx that becomes one task of q if tx commits. q must be a durable queue of
// the outbox's cluster. After an error, roll tx back.
//
// All options but InTx apply. Delays and deadlines count from this call. Keys take effect when the
// row is relayed, and a duplicate is then dropped without an error. A OnceKey cannot be shared with
// a direct [workqueue.Queue.Submit].
//
// The error is a [*workqueue.InvalidError], or wraps that of the database.
func Submit[T any](ctx context.Context, o *Outbox, tx Tx, q *workqueue.Queue[T], payload T, opts ...workqueue.TaskOption) error {
	if q == nil {
		return check.Invalid("the queue", "is nil")
	}
	_, err := q.Submit(ctx, payload, append(slices.Clip(opts), hidden.Of(q).Divert(o.saveIn(tx)))...)
	return err
}

// Start inserts a row in tx that starts a run of s if tx commits. As with [saga.Saga.Start], a repeat
// with an equal state does nothing. A row whose ID was used with another state is parked. The run
// cannot be found until its row is relayed; see [Outbox.Flush]. The errors are those of [Submit] and
// [saga.Saga.Prepare].
func Start[T any](ctx context.Context, o *Outbox, tx Tx, s *saga.Saga[T], id string, state T, opts ...saga.StartOption) error {
	if s == nil {
		return check.Invalid("the saga", "is nil")
	}
	p, err := s.Prepare(ctx, id, state, opts...)
	if err != nil {
		return err
	}
	return o.saveIn(tx)(ctx, &stored.Task{Queue: saga.Prefix + p.Saga, Saga: p.Data, Made: time.Now().UnixNano()})
}

func (o *Outbox) saveIn(tx Tx) stored.Save {
	return func(ctx context.Context, t *stored.Task) error {
		switch size := len(t.Spec.Payload) + len(t.Saga); {
		case o == nil || o.table == nil:
			return check.Invalid("the outbox", "was not returned by Open")
		case isNil(tx):
			return check.Invalid("the transaction", "is nil")
		case size > MaxPayload:
			return fmt.Errorf("%w; %s", check.TooLarge("payload", size, MaxPayload), check.StoreElsewhere)
		}
		defer o.inserted.Notify()
		return o.failed("insert into", o.table.insert(ctx, tx, t))
	}
}

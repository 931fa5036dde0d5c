package outbox

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue/internal/check"
)

// ErrNotParked reports that the table has no parked row with that ID.
var ErrNotParked = errors.New("no such parked row")

// ParkedRow is a row that the cluster has refused for a reason that waiting does not remove.
type ParkedRow struct {
	ID      int64
	Queue   string
	Created time.Time
	Err     string // in ASCII; other characters are written as in a Go string
}

// Parked yields the parked rows in the order of their IDs. An error is the last pair. The loop may
// call [Outbox.Retry] and [Outbox.Discard].
func (o *Outbox) Parked(ctx context.Context) iter.Seq2[ParkedRow, error] {
	type scanned struct {
		ParkedRow
		created int64
	}
	return func(yield func(ParkedRow, error) bool) {
		for after, more := int64(0), true; more; {
			page, args := o.table.inState(parked).after(after, 100)
			rows, err := query(ctx, o.table, "SELECT id, queue, created, COALESCE(error, '')"+page, args,
				each(func(r *scanned) []any { return []any{&r.ID, &r.Queue, &r.created, &r.Err} }))
			if err != nil {
				yield(ParkedRow{}, o.failed("list the parked rows of", err))
				return
			}
			for _, r := range rows {
				after, r.Created = r.ID, time.UnixMilli(r.created)
				if !yield(r.ParkedRow, nil) {
					return
				}
			}
			more = len(rows) > 0
		}
	}
}

// Retry gives a parked row back to the relays, which park it again if the cause remains. The error
// is [ErrNotParked], or wraps that of the database.
func (o *Outbox) Retry(ctx context.Context, id int64) error {
	defer o.Wake()
	return o.unpark(ctx, "retry", "UPDATE %s SET batch = 0, error = NULL", id)
}

// Discard deletes a parked row, so its task never runs. The errors are those of [Outbox.Retry].
func (o *Outbox) Discard(ctx context.Context, id int64) error {
	return o.unpark(ctx, "discard", "DELETE FROM %s", id)
}

func (o *Outbox) unpark(ctx context.Context, op, statement string, id int64) error {
	n, err := o.table.exec(ctx, statement+" WHERE id = ? AND id + 0 <> -1 AND batch + 0 = -1", id)
	if err == nil && n == 0 {
		err = ErrNotParked
	}
	return o.failed(fmt.Sprintf("%s row %d of", op, id), err)
}

// park sets a row aside, and without its cause if the database refuses the text.
func (o *Outbox) park(ctx context.Context, r row, cause error) error {
	n, err := o.table.change(ctx, []ref{r.ref}, "batch = -1, error = ?", "batch + 0 = 0", ascii(errorText(cause)))
	if err != nil && !errors.Is(err, errSilent) {
		n, err = o.table.change(ctx, []ref{r.ref}, "batch = -1", "batch + 0 = 0")
	}
	if n > 0 {
		o.warn("outbox: a row cannot be submitted, and is parked", cause, "row", r.id, "queue", display.Name(r.queue))
	}
	return err
}

func errorText(err error) string { return check.Truncate(display.Text(err.Error()), 1<<10) }

// ascii escapes the characters that a database's encoding may lack.
func ascii(text string) string {
	var out strings.Builder
	for _, r := range text {
		if r < utf8.RuneSelf {
			out.WriteRune(r)
		} else {
			out.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return out.String()
}

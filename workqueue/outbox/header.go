package outbox

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue/internal/check"
)

// headerID is the ID of the row that describes the table. Its task column holds the outbox's name. Its batch is 0.
const headerID = -1

// header is the content of that row.
type header struct {
	// identity, in the column token, selects the receipt. Two tables with one receipt, or one table
	// with two, would duplicate tasks.
	identity int64
	// inherited is the last batch number of earlier identities, whose rows are never replayed. It is
	// negated in the column relayed, where it could otherwise be taken for a time.
	inherited int64
}

type headerRow struct {
	token, batch, relayed int64
	outbox                []byte
}

func (t *table) readHeader(ctx context.Context) ([]headerRow, error) {
	return query(ctx, t, "SELECT token, batch, relayed, task"+t.atHeader(), nil,
		each(func(h *headerRow) []any { return []any{&h.token, &h.batch, &h.relayed, &h.outbox} }))
}

// identify returns the table's identity. It writes the header if that is missing, and repairs one that
// was changed along with the waiting rows.
func (t *table) identify(ctx context.Context) (int64, error) {
	found, err := t.readHeader(ctx)
	if err == nil && len(found) == 0 {
		refused := t.insertHeader(ctx) // it can also fail because another node is faster
		if found, err = t.readHeader(ctx); err == nil && len(found) == 0 {
			err = fmt.Errorf("table %s has no header row (id -1)", t.name)
			if refused != nil {
				err = fmt.Errorf("%w; inserting it: %w", err, refused)
			}
		}
	}
	if err != nil {
		return 0, err
	}
	h := found[0]
	if owner := string(h.outbox); owner != t.outbox {
		return 0, check.Invalid("table "+t.name, "belongs to the outbox %s: use that name, or another Config.Table", display.Quote(owner))
	}
	if h.batch != waiting {
		if _, err := t.change(ctx, []ref{{headerID, h.token}}, "batch = 0", "batch + 0 <> 0"); err != nil {
			return 0, err
		}
	}
	t.header.Store(&header{identity: h.token, inherited: max(-h.relayed, 0)})
	return h.token, nil
}

// insertHeader gives an empty table a new identity. If the table has rows, someone has deleted its
// header. A handle that has read the header puts it back, and any other disowns the kept rows.
func (t *table) insertHeader(ctx context.Context) error {
	last, err := t.highest(ctx, "id")
	if err != nil {
		return err
	}
	h, warning := header{identity: rand.Int64()}, ""
	if known := t.header.Load(); last > 0 && known != nil {
		h, warning = *known, "outbox: the header row (id -1) was deleted, and has been put back"
	} else if last > 0 {
		kept, err := t.highest(ctx, "batch")
		if err != nil {
			return err
		}
		h.inherited = max(kept, 0) + restoreGap
		warning = "outbox: the header row (id -1) was deleted, so the rows kept so far will not be relayed again after a restore; take a new backup"
	}
	_, err = t.exec(ctx, "INSERT INTO %s (id, token, queue, task, created, relayed) VALUES (-1, ?, '', ?, ?, ?)",
		h.identity, []byte(t.outbox), time.Now().UnixMilli(), -h.inherited)
	if err == nil && warning != "" {
		t.log.Warn(warning, "table", t.name)
	}
	return err
}

package outbox

import (
	"context"
	"time"
)

// countedRows is how many rows of one state the monitor counts in each countInterval, on average. Counting
// a whole backlog every time would make the cost of working it off quadratic.
const countedRows = 10_000

// tally is the last count of the rows in one state.
type tally struct {
	rows   int64
	oldest int64     // Unix ms
	due    time.Time // of the next full count
}

type tallies struct{ waiting, parked tally }

// update counts the rows again. Until a full count is due it reads only the first ones, which shows the
// oldest row, and the end of a backlog. After an error the tally is unchanged.
func (c *tally) update(ctx context.Context, t *table, state int) error {
	s, full := t.inState(state), !time.Now().Before(c.due)
	from, args := s.from+" AND id + 0 > -1", s.args
	if !full {
		from, args = s.after(headerID, countedRows)
		from = " FROM (SELECT created" + from + ") head"
	}
	found, err := query(ctx, t, "SELECT COUNT(*), COALESCE(MIN(created), 0)"+from, args, each(func(n *tally) []any { return []any{&n.rows, &n.oldest} }))
	if err != nil || len(found) == 0 {
		return err
	}
	if n := found[0]; full || n.rows < countedRows {
		c.rows, c.due = n.rows, time.Now().Add(time.Duration(n.rows/countedRows)*countInterval)
	}
	c.oldest = found[0].oldest
	return nil
}

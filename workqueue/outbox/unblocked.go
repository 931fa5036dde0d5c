package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"maps"
	"math"
	"slices"
	"strings"
	"unique"
)

// No index has the waiting rows of all but some queues in the order of their IDs. So while a queue is
// blocked, a relay lists the rows of the others once, sorts the list, and takes its batches from that.
const (
	maxListed = 1 << 20 // rows, of 16 bytes each
	maxRanges = 100     // in one statement; SQLite limits the terms of a UNION
)

// listed is a row that was waiting when a list was made.
type listed struct {
	id    int64
	queue unique.Handle[string]
}

// readUnblocked returns the next rows of the queues that are not blocked.
func (r *relay) readUnblocked(ctx context.Context) (b batch, err error) {
	if b, err = r.readListed(ctx); err != nil || len(b.rows) > 0 {
		return b, err
	}
	if len(r.blocked) == 0 {
		return r.cursor.read(ctx, r.table, r.table.inState(waiting), r.limit)
	}
	if r.listed, err = r.table.listExcept(ctx, slices.Sorted(maps.Keys(r.blocked)), maxListed); err != nil {
		return batch{}, err
	}
	return r.readListed(ctx)
}

// readListed returns the first listed rows that still wait. Another relay may have taken some.
func (r *relay) readListed(ctx context.Context) (batch, error) {
	for len(r.listed) > 0 {
		ids := make([]int64, min(r.limit, len(r.listed)))
		for i := range ids {
			ids[i] = r.listed[i].id
		}
		from, args := r.table.waitingAmong(ids)
		b, err := r.table.readBatch(ctx, from, args)
		if err != nil || len(b.rows) > 0 {
			return b, err
		}
		r.dropListed(ids[len(ids)-1])
	}
	return batch{}, nil
}

// dropListed removes the rows up to an ID from the list.
func (r *relay) dropListed(id int64) {
	if i := slices.IndexFunc(r.listed, func(l listed) bool { return l.id > id }); i >= 0 {
		r.listed = r.listed[i:]
	} else {
		r.listed = nil
	}
}

// listExcept returns up to limit of the first waiting rows of all queues but some, whose names are sorted.
// It reads the ranges of the index between those names, which cover every other name under any collation.
func (t *table) listExcept(ctx context.Context, queues []string, limit int) (all []listed, err error) {
	last := int64(math.MaxInt64)
	if len(queues) >= maxRanges { // a later statement must not add a row whose predecessor an earlier one has missed
		if last, err = t.highest(ctx, "id"); err != nil {
			return nil, err
		}
	}
	for first := 0; first <= len(queues); first += maxRanges {
		text, args := t.ranges(queues, first, min(first+maxRanges, len(queues)+1))
		found, err := query(ctx, t, text+" LIMIT ?", append(args, limit+1-len(all)), scanListed)
		if err != nil {
			return nil, err
		}
		if all = append(all, found...); len(all) > limit {
			return t.walkExcept(ctx, queues, limit)
		}
	}
	all = slices.DeleteFunc(all, func(l listed) bool {
		_, excepted := slices.BinarySearch(queues, l.queue.Value())
		return excepted || l.id <= headerID || l.id > last
	})
	slices.SortFunc(all, func(a, b listed) int { return cmp.Compare(a.id, b.id) })
	return slices.Compact(all), nil
}

// ranges returns a query for the waiting rows in some of the ranges. Range i ends before queues[i].
func (t *table) ranges(queues []string, first, end int) (text string, args []any) {
	var terms []string
	for i := first; i < end; i++ {
		term := "SELECT id, queue" + t.inQueues().from
		if i > 0 {
			term, args = term+" AND queue > ?", append(args, queues[i-1])
		}
		if i < len(queues) {
			term, args = term+" AND queue < ?", append(args, queues[i])
		}
		switch t.dialect {
		case PostgreSQL:
			term = "(" + term + " ORDER BY queue, id)"
		case MySQL: // it may scan the whole of an index that has all columns of a query
			term += " AND token >= token"
		case SQLite:
		}
		terms = append(terms, term)
	}
	return strings.Join(terms, " UNION ALL "), args
}

// walkExcept is listExcept for more rows than fit a list. It reads past the rows of the excepted queues.
func (t *table) walkExcept(ctx context.Context, queues []string, limit int) ([]listed, error) {
	s := t.inState(waiting)
	s.from += " AND queue NOT IN (?" + strings.Repeat(", ?", len(queues)-1) + ")"
	for _, queue := range queues {
		s.args = append(s.args, queue)
	}
	from, args := s.after(headerID, limit)
	return query(ctx, t, "SELECT id, queue"+from, args, scanListed)
}

func scanListed(rows *sql.Rows) (all []listed, _ error) {
	var id int64
	var queue string
	for rows.Next() {
		if err := rows.Scan(&id, &queue); err != nil {
			return nil, err
		}
		all = append(all, listed{id, unique.Make(queue)})
	}
	return all, nil
}

package outbox

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// An outbox can go from empty to millions of rows and back between two runs of ANALYZE, so a planner's
// statistics say nothing about it. Every statement therefore leaves its planner one way to find the rows:
//
//   - MariaDB and SQLite are told which index to use. SQLite has no hint for the primary key, but always
//     uses it for a single ID.
//   - PostgreSQL has no hints. It is told not to sort or scan, and asked for an order that only one index has.
//   - A statement that names rows by ID tests "batch + 0", which no index can serve.

// postgresPlan applies until the end of the transaction, so it works through PgBouncer. JIT is off because
// a disabled plan counts as very expensive. Servers before version 13 lack some of the settings.
const postgresPlan = `SELECT set_config(name, 'off', true) FROM (VALUES ('enable_seqscan'), ('enable_bitmapscan'), ` +
	`('enable_sort'), ('enable_incremental_sort'), ('jit')) settings (name) WHERE current_setting(name, true) IS NOT NULL`

// hints follow the table's name in a statement. Each is empty if the dialect or the table lacks it.
type hints struct{ primary, byBatch, byQueue string }

// findHints looks the indexes up by their columns, because a migration may have given them other names.
func (t *table) findHints(ctx context.Context) (h hints, _ error) {
	schema, name, qualified := strings.Cut(t.name, ".")
	if !qualified {
		schema, name = "", schema
	}

	var text, hint string
	switch t.dialect {
	case PostgreSQL:
		return h, nil
	case MySQL:
		h.primary, hint = " FORCE INDEX (PRIMARY)", " FORCE INDEX (`%s`)"
		text = "SELECT index_name, COALESCE(column_name, '') FROM information_schema.statistics " +
			"WHERE table_name = ? AND table_schema = COALESCE(NULLIF(?, ''), DATABASE()) ORDER BY seq_in_index"
	case SQLite:
		hint = " INDEXED BY `%s`"
		text = "SELECT l.name, COALESCE(i.name, '') FROM pragma_index_list(?, NULLIF(?, '')) l, pragma_index_info(l.name) i " +
			"WHERE NOT l.partial ORDER BY i.seqno"
	}

	type part struct{ index, column string }
	parts, err := query(ctx, t, text, []any{name, schema}, each(func(p *part) []any { return []any{&p.index, &p.column} }))
	columns := map[string]string{}
	for _, p := range parts {
		columns[p.index] += " " + strings.ToLower(p.column)
	}

	for index, list := range columns {
		switch use := fmt.Sprintf(hint, strings.ReplaceAll(index, "`", "``")); list {
		case " batch id":
			h.byBatch = use
		case " batch queue id":
			h.byQueue = use
		}
	}
	return h, err
}

// equals compares a column with a value. Outside SQLite it is a range. After "=", PostgreSQL drops the
// column from ORDER BY, so that the primary key has the order too, and MariaDB may ignore the index's
// further columns.
func (t *table) equals(column, value string) string {
	if t.dialect == SQLite {
		return column + " = " + value
	}
	return column + " >= " + value + " AND " + column + " <= " + value
}

// waitingAmong returns the rest of a query for the waiting rows with some IDs, which are sorted and not empty.
func (t *table) waitingAmong(ids []int64) (text string, args []any) {
	switch list := commaList(ids); t.dialect {
	case PostgreSQL: // pgx would prepare and cache each distinct text
		return " FROM %s WHERE id = ANY (CAST(string_to_array(?, ',') AS BIGINT[])) AND batch + 0 = 0 ORDER BY id", []any{list}
	case MySQL:
		return " FROM %s" + t.hints.primary + " WHERE id IN (" + list + ") AND batch + 0 = 0 ORDER BY id", nil
	default: // successive batches read separate parts of the index
		return t.inState(waiting).from + " AND id BETWEEN ? AND ? AND id + 0 IN (" + list + ") ORDER BY id", []any{ids[0], ids[len(ids)-1]}
	}
}

func commaList(numbers []int64) string {
	var text []byte
	for _, n := range numbers {
		text = strconv.AppendInt(append(text, ','), n, 10)
	}
	return strings.TrimPrefix(string(text), ",")
}

// span is a part of an index in which the rows are ordered by ID.
type span struct {
	from  string // from FROM to the end of a condition
	args  []any
	order string // the columns of the index, for ORDER BY
}

// The values of the column batch before a row is relayed.
const (
	waiting = 0
	parked  = -1
)

// inState returns the waiting or the parked rows. The header is among the former.
func (t *table) inState(state int) span {
	return span{from: " FROM %s" + t.hints.byBatch + " WHERE " + t.equals("batch", fmt.Sprint(state)), order: "batch, id"}
}

// inQueues returns the waiting rows in the order of their queues.
func (t *table) inQueues() span {
	s := span{from: " FROM %s" + t.hints.byQueue + " WHERE " + t.equals("batch", "0"), order: "batch, queue, id"}
	if t.dialect == PostgreSQL { // a condition on queue ends its scan only after an equality
		s.from = " FROM %s WHERE batch = 0"
	}
	return s
}

// inQueue returns the waiting rows of a queue.
func (t *table) inQueue(queue string) span {
	s := t.inQueues()
	s.from += " AND " + t.equals("queue", "?")
	for range strings.Count(s.from, "?") {
		s.args = append(s.args, queue)
	}
	return s
}

// after returns the rest of a query for the first rows that follow an ID.
func (s span) after(id int64, limit int) (text string, args []any) {
	return s.from + " AND id > ? ORDER BY " + s.order + " LIMIT ?", append(slices.Clip(s.args), id, limit)
}

// upTo returns the rest of a query for the last row whose ID is at most id.
func (s span) upTo(id int64) (text string, args []any) {
	return s.from + " AND id <= ? ORDER BY " + s.reversed() + " LIMIT 1", append(slices.Clip(s.args), id)
}

// last returns the rest of a query for the last rows, in descending order.
func (s span) last(limit int) (text string, args []any) {
	return s.from + " ORDER BY " + s.reversed() + " LIMIT ?", append(slices.Clip(s.args), limit)
}

func (s span) reversed() string { return strings.ReplaceAll(s.order, ",", " DESC,") + " DESC" }

// atHeader returns the rest of a query for the header row.
func (t *table) atHeader() string {
	return " FROM %s" + t.hints.primary + " WHERE " + t.equals("id", "-1") + " ORDER BY id"
}

// highest returns the greatest value of id or batch, or 0 if the table is empty.
func (t *table) highest(ctx context.Context, column string) (int64, error) {
	return t.number(ctx, "SELECT MAX("+column+") FROM %s")
}

//go:build sqlite

package outbox

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/sqlitetest"
)

// withTable calls fn with a table, and a function that runs a statement on it.
func withTable(t *testing.T, fn func(t *testing.T, box *table, exec func(string, ...any))) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		box, err := openTable(t.Context(), sqlitetest.Open(t), "main.box", "shop", slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		require.Contains(t, box.hints.byQueue, "box_2")
		fn(t, box, func(text string, args ...any) {
			_, err := box.exec(t.Context(), text, args...)
			require.NoError(t, err)
		})
	})
}

// insertRange inserts the rows from one ID to another. Their queues are q000 to q249 in turn.
const insertRange = `WITH RECURSIVE n(i) AS (SELECT ? UNION ALL SELECT i + 1 FROM n WHERE i < ?)
	INSERT INTO %s (id, token, queue, task, created) SELECT i, i, format('q%03d', i % 250), x'', i FROM n`

func TestNoLaterRowOvertakesOneThatCommitsBehindTheCursor(t *testing.T) {
	withTable(t, func(t *testing.T, box *table, exec func(string, ...any)) {
		exec(insertRange, 2, 9)
		var c cursor
		var order []int64
		for {
			b, err := c.read(t.Context(), box, box.inState(waiting), 2)
			require.NoError(t, err)
			if len(b.rows) == 0 {
				break
			}
			for _, r := range b.rows {
				order = append(order, r.id)
				exec("DELETE FROM %s WHERE id = ?", r.id)
			}
			if len(order) == 4 {
				exec(insertRange, 1, 1)
				exec(insertRange, 10, 10)
			}
		}
		require.Equal(t, []int64{2, 3, 4, 5, 6, 7, 8, 9, 1, 10}, order)
	})
}

func TestAListHasTheFirstRowsOfAllOtherQueues(t *testing.T) {
	withTable(t, func(t *testing.T, box *table, exec func(string, ...any)) {
		exec(insertRange, 1, 500)
		for _, blocked := range []int{1, maxRanges - 1, maxRanges, maxRanges + 20} {
			var queues []string
			for i := range blocked {
				queues = append(queues, fmt.Sprintf("q%03d", 2*i))
			}
			var want []int64
			for id := int64(1); id <= 500; id++ {
				if id%2 == 1 || id%250 >= int64(2*blocked) {
					want = append(want, id)
				}
			}
			for _, limit := range []int{200, maxListed} {
				list, err := box.listExcept(t.Context(), queues, limit)
				require.NoError(t, err)
				var got []int64
				for _, l := range list {
					got = append(got, l.id)
				}
				require.Equal(t, want[:min(limit, len(want))], got, blocked)
			}
		}
	})
}

func TestALargeBacklogIsCountedLessOftenButItsAgeAndItsEndShowAtOnce(t *testing.T) {
	withTable(t, func(t *testing.T, box *table, exec func(string, ...any)) {
		var c tally
		expect := func(rows, oldest int64) {
			time.Sleep(countInterval)
			require.NoError(t, c.update(t.Context(), box, waiting))
			require.Equal(t, []int64{rows, oldest}, []int64{c.rows, c.oldest})
		}
		exec(insertRange, 1, 2*countedRows+1)
		expect(2*countedRows+1, 1)
		exec("DELETE FROM %s WHERE id = 1")
		expect(2*countedRows+1, 2)
		expect(2*countedRows, 2)
		exec("DELETE FROM %s WHERE id > 4")
		expect(3, 2)
	})
}

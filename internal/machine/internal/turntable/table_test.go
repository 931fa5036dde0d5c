package turntable

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

const absent = -1

// ahead returns how many claims precede each of ids, for which claimAt also uses the session.
func ahead(t *testing.T, table *Table, key string, ids ...uint64) (all []int) {
	t.Helper()
	for _, id := range ids {
		r := table.Query(&command.Query{Name: key, Seq: id})
		if r.Code == command.NotFound {
			all = append(all, absent)
			continue
		}
		var p command.TurnPlace
		require.NoError(t, command.Decode(r.Body, &p))
		all = append(all, int(p.Ahead))
	}
	return all
}

func claimAt(table *Table, now, id uint64, again bool, keys ...string) {
	table.Claim(command.SessionID(id), &command.Turn{ID: id, Keys: keys, Length: 10, Again: again}, now)
}

func TestATransactionEndsOnlyTheTurnInWhichItWasMade(t *testing.T) {
	var table Table
	claimAt(&table, 0, 1, true, "a", "b")
	claimAt(&table, 0, 2, false, "a")
	both := []command.Check{{Key: "b"}, {Key: "a"}}
	table.Use(2, both, 0)
	table.Use(1, both[:1], 0)
	require.Equal(t, []int{0, 1}, ahead(t, &table, "a", 1, 2))
	table.Use(1, both, 0)
	require.Equal(t, []int{1, 0}, ahead(t, &table, "a", 1, 2))
	table.Use(2, both, 0)
	require.Equal(t, []int{0, absent}, ahead(t, &table, "a", 1, 2))
}

func TestATurnRunsOutHoweverOftenItIsClaimedAndTheNextBeginsThen(t *testing.T) {
	var table Table
	claimAt(&table, 0, 1, true, "a")
	claimAt(&table, 0, 2, true, "a")
	claimAt(&table, 9, 1, true, "a")
	require.Equal(t, []int{0, 1}, ahead(t, &table, "a", 1, 2))
	claimAt(&table, 10, 1, true, "a")
	table.Use(3, nil, 19)
	require.Equal(t, []int{1, 0}, ahead(t, &table, "a", 1, 2))
}

func TestClaimsThatGrowIntoEachOtherKeepOneOrder(t *testing.T) {
	var table Table
	claimAt(&table, 0, 1, false, "a")
	claimAt(&table, 0, 2, false, "b")
	claimAt(&table, 0, 2, false, "a", "b")
	claimAt(&table, 0, 1, false, "a", "b")
	require.Equal(t, []int{0, 1}, ahead(t, &table, "b", 1, 2))
}

func TestAFullTableDropsClaimsUntilOthersEnd(t *testing.T) {
	var table Table
	keys := make([]string, command.MaxKeyOps)
	for id := range uint64(maxKeys / len(keys)) {
		for i := range keys {
			keys[i] = fmt.Sprint(id, "/", i)
		}
		claimAt(&table, 0, 100+id, false, keys...)
	}
	claimAt(&table, 0, 1, false, "a")
	require.Equal(t, []int{absent}, ahead(t, &table, "a", 1))
	claimAt(&table, 10, 1, false, "a")
	require.Equal(t, []int{0}, ahead(t, &table, "a", 1))
	claimAt(&table, 10, 1, false)
	require.Empty(t, table.queues)
	require.Zero(t, table.keys)
}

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

// crowd queues claims 1 to 3 of session 1 and claim 4 of session 4 for "total".
func crowd() *Table {
	table := new(Table)
	for id := range uint64(3) {
		table.Claim(1, &command.Turn{ID: id + 1, Keys: []string{fmt.Sprint(id + 1), "total"}, Length: 10, Again: true}, 0)
	}
	claimAt(table, 0, 4, true, "total")
	return table
}

func TestSessionsAlternateHoweverManyClaimsTheyHave(t *testing.T) {
	table := crowd()
	table.Use(1, []command.Check{{Key: "1"}, {Key: "total"}}, 0)
	require.Equal(t, []int{3, 1, 2, 0}, ahead(t, table, "total", 1, 2, 3, 4))
	table.Use(4, []command.Check{{Key: "total"}}, 0)
	table.Use(1, []command.Check{{Key: "2"}, {Key: "total"}}, 0)
	require.Equal(t, []int{2, 3, 1, 0}, ahead(t, table, "total", 1, 2, 3, 4))
}

func TestASessionThatLetsATurnRunOutLosesItsWaitingClaims(t *testing.T) {
	table := crowd()
	table.Claim(1, &command.Turn{ID: 5, Keys: []string{"other"}, Length: 10}, 5)
	table.Use(9, nil, 10)
	require.Equal(t, []int{absent, absent, absent, 0}, ahead(t, table, "total", 1, 2, 3, 4))
	require.Equal(t, []int{0}, ahead(t, table, "other", 5), "a turn that has begun goes on")
}

func TestTheClaimsOfASessionEndWithIt(t *testing.T) {
	table := crowd()
	table.End(1, 0)
	require.Equal(t, []int{absent, absent, absent, 0}, ahead(t, table, "total", 1, 2, 3, 4))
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

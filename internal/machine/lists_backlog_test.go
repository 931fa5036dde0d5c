package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestAListingHasNoHoldOfAnEndedSession(t *testing.T) {
	c := newBulk(t, command.Bounds{Slice: 1})
	c.do(0, command.OpVersion, &command.SetVersion{To: version.Third})
	for i := range 40 {
		c.do(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: fmt.Sprint(i), Shared: true})
	}
	c.do(c.other, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "20", Shared: true})
	c.do(c.owner, command.OpCloseSession, &command.CloseSession{})
	require.Greater(t, c.requests(), 30, "the backlog ended before the checks")
	var page command.LockList
	require.NoError(t, command.Decode(c.m.Query(&command.Query{Kind: command.QueryLocks, Space: command.SpaceLock}).Body, &page))
	require.Len(t, page.Locks, 1)
	require.EqualValues(t, 1, page.Locks[0].Held)
	require.Equal(t, c.other, page.Locks[0].Holders[0].Hold.Session)
}

func TestVacanciesAreListedInPages(t *testing.T) {
	c := newBulk(t, command.Bounds{})
	for i := range 1100 {
		c.add(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceElection, Name: fmt.Sprint(i)})
	}
	c.do(c.other, command.OpAcquire, &command.Acquire{Space: command.SpaceElection, Name: "led"})
	c.closeOwner()
	for c.apply(); c.requests() > 1; c.apply() {
		c.add(0, command.OpTick, &command.Suspend{})
	}
	var first, second command.LockList
	require.NoError(t, command.Decode(c.m.vacancies("").Body, &first))
	require.NoError(t, command.Decode(c.m.vacancies(first.Locks[len(first.Locks)-1].Name).Body, &second))
	require.True(t, first.More && !second.More)
	require.Equal(t, 1100, len(first.Locks)+len(second.Locks))
}

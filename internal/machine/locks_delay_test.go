package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func ofFivePermits(n uint64) *command.Acquire {
	return &command.Acquire{Space: command.SpaceSemaphore, Name: "pool", Permits: n, Limit: 5, Try: true}
}

// successor returns a new cluster that has restored c from its backup store.
func (c *bulk) successor(t *testing.T) *bulk {
	next := newBulkAt(t, c.m.Version(), time.Second)
	require.Equal(t, command.OK, next.bringBackup(c.backupFor(Destination{Version: c.m.Version(), Succeeds: true})).Code)
	return next
}

// withOldShares returns a restored cluster. Permit 0 and a lock for reading were held with a lease of 66 minutes,
// and the permits 1 and 2 with one of 11.
func withOldShares(t *testing.T, clusterVersion int) *bulk {
	c := newBulkAt(t, clusterVersion, time.Hour)
	long := c.openFor("long", time.Hour)
	c.do(long, command.OpAcquire, ofFivePermits(1))
	c.do(long, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "read", Shared: true})
	c.do(c.openFor("short", 10*time.Minute), command.OpAcquire, ofFivePermits(2))
	return c.successor(t)
}

// takeFreePermits takes all permits that are free after d, and returns their numbers.
func (c *bulk) takeFreePermits(d time.Duration) (slots []uint64) {
	c.clock += uint64(d)
	c.do(0, command.OpTick, &command.Suspend{})
	for c.try(c.other, command.OpAcquire, ofFivePermits(1)).Code == command.OK {
		slots = append(slots, c.m.sessions.open(c.other).Request(c.seq).Slots...)
	}
	require.NoError(c.tb, c.m.Restore(c.m.Encode()))
	return slots
}

func TestASuccessorKeepsOnlyTheHeldPermitsTakenEachForItsLease(t *testing.T) {
	require.Empty(t, withOldShares(t, version.Fourth).takeFreePermits(time.Hour))
	for _, c := range []*bulk{withOldShares(t, version.Fifth), withOldShares(t, version.Fifth).successor(t)} {
		require.Equal(t, []uint64{3, 4}, c.takeFreePermits(0))
		require.Empty(t, c.takeFreePermits(10*time.Minute))
		require.Equal(t, []uint64{1, 2}, c.takeFreePermits(time.Minute))
		require.Empty(t, c.takeFreePermits(54*time.Minute))
		require.Equal(t, []uint64{0}, c.takeFreePermits(time.Minute))
		require.Empty(t, c.delaysLeft())
	}
}

func TestAShortLockDelayDoesNotLastAsLongAsAnOldPermit(t *testing.T) {
	c := withOldShares(t, version.Fifth)
	lost, permit := c.openFor("lost", time.Minute), ofFivePermits(1)
	permit.LockDelay = uint64(time.Minute)
	c.do(lost, command.OpAcquire, permit)
	c.do(lost, command.OpCloseSession, &command.CloseSession{Lost: true})
	require.Empty(t, c.takeFreePermits(0))
	require.Equal(t, []uint64{3, 4}, c.takeFreePermits(time.Minute))
}

func TestAnOldReaderKeepsOutOnlyWritersUntilAnUnsafeRevocation(t *testing.T) {
	c := withOldShares(t, version.Fifth)
	try := func(shared bool) command.Code {
		return c.try(c.other, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "read", Shared: shared, Try: true}).Code
	}
	require.Equal(t, command.Locked, try(false))
	require.Equal(t, command.OK, try(true))
	c.do(c.other, command.OpRevoke, &command.Revoke{Space: command.SpaceLock, Name: "read", Unsafe: true})
	require.Equal(t, command.OK, try(false))
}

func TestEndingOnlyTheDelayLeavesNewHoldersTheirPermits(t *testing.T) {
	c := withOldShares(t, version.Fifth)
	require.Equal(t, []uint64{3, 4}, c.takeFreePermits(0))
	c.do(c.other, command.OpRevoke, &command.Revoke{Space: command.SpaceSemaphore, Name: "pool", Unsafe: true, Token: command.DelayOnly})
	require.Equal(t, []uint64{0, 1, 2}, c.takeFreePermits(0))
}

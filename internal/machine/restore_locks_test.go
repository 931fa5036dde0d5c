package machine

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// newBulkAt returns a machine of a cluster version, whose clock has run for a while.
func newBulkAt(t *testing.T, clusterVersion int, clock time.Duration) *bulk {
	c := &bulk{tb: t, m: New(), clock: uint64(clock)}
	c.do(0, command.OpVersion, &command.SetVersion{To: uint64(clusterVersion)})
	c.other = c.openFor("other", 1000*time.Hour)
	return c
}

func (c *bulk) openFor(node string, ttl time.Duration) command.SessionID {
	return command.SessionID(c.do(0, command.OpOpenSession, &command.OpenSession{Node: node, TTL: uint64(ttl)}).N)
}

func (c *bulk) lockWithDelay(s command.SessionID, name string, delay time.Duration) command.Guard {
	r := c.do(s, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name, LockDelay: uint64(delay)})
	return command.Guard{Space: command.SpaceLock, Name: name, Hold: command.HoldRef{Session: s, Seq: c.seq}, Token: r.Token}
}

func (c *bulk) backupFor(to Destination) []byte {
	m, err := decoded(c.m.Encode(), nil)
	require.NoError(c.tb, err)
	backup, err := m.IntoBackup(to)
	require.NoError(c.tb, err)
	return backup
}

// bringBackup returns the answer to the last piece.
func (c *bulk) bringBackup(backup []byte) (r command.Result) {
	for piece := range Pieces(backup) {
		r = c.try(c.other, command.OpRestore, piece)
	}
	require.NoError(c.tb, c.m.Restore(c.m.Encode()))
	return r
}

func (c *bulk) delaysLeft() map[string]time.Duration {
	left := map[string]time.Duration{}
	for _, x := range c.m.locks.Timers() {
		left[x.Name] = time.Duration(x.At - c.clock)
	}
	return left
}

func TestAHoldFromBeforeARestoreGuardsNoWriteAfterIt(t *testing.T) {
	for v, want := range map[int]command.Code{version.Third: command.OK, version.Fourth: command.StaleToken} {
		c := newBulkAt(t, v, time.Second)
		holder := c.openFor("holder", time.Minute)
		before := c.lockWithDelay(holder, "before", 0)
		require.Equal(t, command.OK, c.bringBackup(c.backupFor(Destination{Version: v})).Code)

		later := c.openFor("later", time.Minute)
		write := func(by command.SessionID, g command.Guard) command.Code {
			return c.try(by, command.OpTxn, &command.Txn{Guards: []command.Guard{g}, Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k"}}}).Code
		}
		require.Equal(t, want, write(holder, before), "version %d", v)
		require.Equal(t, want, write(later, before), "version %d: sent under a new session", v)
		require.Equal(t, command.OK, write(later, c.lockWithDelay(later, "after", 0)))
		require.Equal(t, command.OK, c.try(holder, command.OpRelease, &command.Release{Space: before.Space, Name: before.Name, Target: before.Hold.Seq, Token: before.Token}).Code)
	}
}

// withDelays returns a cluster with a plain hold, a hold with a delay, and a delay that is running.
func withDelays(t *testing.T, clusterVersion int) *bulk {
	c := newBulkAt(t, clusterVersion, time.Hour)
	holder, lost := c.openFor("holder", 10*time.Second), c.openFor("lost", 10*time.Second)
	c.lockWithDelay(holder, "plain", 0)
	c.lockWithDelay(holder, "held", time.Minute)
	c.lockWithDelay(lost, "running", 35*time.Second)
	c.do(lost, command.OpCloseSession, &command.CloseSession{Lost: true})
	c.clock += 5 * second
	c.do(0, command.OpTick, &command.Suspend{})
	return c
}

func TestANewClusterKeepsTheLockDelaysOfItsBackup(t *testing.T) {
	const s = time.Second
	for _, test := range []struct {
		to   Destination
		want map[string]time.Duration
	}{
		{Destination{Version: version.Third}, map[string]time.Duration{}},
		{Destination{Version: version.Fourth}, map[string]time.Duration{"held": 71 * s, "running": 30 * s}},
		{Destination{Version: version.Fourth, Elapsed: 30 * s}, map[string]time.Duration{"held": 41 * s}},
	} {
		for from := version.First; from <= test.to.Version; from++ {
			t.Run(fmt.Sprintf("%+v from version %d", test.to, from), func(t *testing.T) {
				c := newBulkAt(t, test.to.Version, time.Second)
				require.Equal(t, command.OK, c.bringBackup(withDelays(t, from).backupFor(test.to)).Code)
				require.Equal(t, test.want, c.delaysLeft())
				require.Equal(t, 3, countNames(c.m, command.SpaceLock), "every name keeps its last token")
			})
		}
	}
}

func TestABackupDelaysNoLockWhoseHoldTheClusterHasSeenEnd(t *testing.T) {
	c := withDelays(t, version.Fourth)
	backup := c.backupFor(Destination{Version: version.Fourth})
	for range 2 { // the session expires, and then its delay ends
		c.expireOwner()
		c.apply()
	}
	require.Equal(t, command.OK, c.bringBackup(backup).Code)
	require.Empty(t, c.delaysLeft())
}

func TestALockDelayDoesNotHideTheLeaseOfItsSession(t *testing.T) {
	m := withDelays(t, version.Third).m
	require.Equal(t, []time.Duration{11 * time.Second}, m.HolderLeases(false))
	require.Equal(t, []time.Duration{11 * time.Second, 30 * time.Second, 71 * time.Second}, m.HolderLeases(true))
}

func TestOnlyAnUnsafeRevocationEndsARunningLockDelay(t *testing.T) {
	for v, want := range map[int]command.Code{version.Third: command.NotFound, version.Fourth: command.OK} {
		c := withDelays(t, v)
		waiter := c.lockWithDelay(c.other, "running", 0)
		revoke := command.Revoke{Space: command.SpaceLock, Name: "running"}
		require.Equal(t, command.NotFound, c.try(c.other, command.OpRevoke, &revoke).Code)
		revoke.Unsafe = true
		require.Equal(t, want, c.try(c.other, command.OpRevoke, &revoke).Code)
		require.Equal(t, want == command.OK, c.m.sessions.open(c.other).Request(waiter.Hold.Seq).Token != 0)
		require.NoError(t, c.m.Check())
	}
}

func TestTheLongestLeaseIsThatOfAnOpenSessionWithinTheLimit(t *testing.T) {
	c := newBulkAt(t, version.Fourth, time.Second)
	c.openFor("short", 10*time.Second)
	long := c.openFor("long", time.Minute)
	require.Equal(t, 66*time.Second, c.m.LongestLease(66*time.Second))
	require.Equal(t, 11*time.Second, c.m.LongestLease(65*time.Second))
	require.Zero(t, c.m.LongestLease(10*time.Second))
	c.do(long, command.OpCloseSession, &command.CloseSession{})
	require.Equal(t, 11*time.Second, c.m.LongestLease(time.Hour))
}

func TestASuccessorKeepsANameTakenForTheRestOfItsLease(t *testing.T) {
	from := newBulkAt(t, version.Fourth, time.Hour)
	from.lockWithDelay(from.openFor("short", 10*time.Second), "short", 0)
	from.lockWithDelay(from.openFor("long", 10*time.Minute), "long", 0)
	c := newBulkAt(t, version.Fourth, time.Second)
	require.Equal(t, command.OK, c.bringBackup(from.backupFor(Destination{Version: version.Fourth, Succeeds: true, Elapsed: time.Minute})).Code)
	require.Equal(t, map[string]time.Duration{"long": 10 * time.Minute}, c.delaysLeft())
}

func TestAfterALostMajorityASessionLastsAsIfItsLostRenewalsWereKnown(t *testing.T) {
	c := newBulkAt(t, version.Third, time.Hour)
	holder := c.openFor("holder", 10*time.Minute)
	c.do(holder, command.OpTxn, &command.Txn{Ops: []command.KeyOp{
		{Kind: command.KeyPut, Key: "ephemeral", Session: holder}, {Kind: command.KeyPut, Key: "lasting"},
	}})
	c.pass(3 * time.Minute) // the next renewal is lost
	require.NoError(t, c.m.RestoreSelf(Numbers{}, time.Minute))
	require.Equal(t, 10*time.Minute, time.Duration(c.m.sessions.open(holder).Deadline-c.clock))
	require.Zero(t, c.m.keys.revision("ephemeral"))
	require.Equal(t, command.IncarnationOf(c.m.Rev()), command.IncarnationOf(c.m.keys.revision("lasting")))
}

func TestAViewForABackupHasNoHistory(t *testing.T) {
	c := newBulkAt(t, version.Fourth, time.Second)
	const size = 100_000
	c.do(c.other, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k", Value: make([]byte, size)}}})
	whole := c.m.Encode()
	var state []byte
	collect := func(piece []byte) error { state = append(state, piece...); return nil }
	require.NoError(t, c.m.FreezeForBackup().Encode(&sync.Mutex{}, func(int64) error { return nil }, collect))
	require.Less(t, len(state), len(whole)-size)
	require.Equal(t, whole, c.m.Encode(), "the replica keeps its history")
	backup, err := Backup(state)
	require.NoError(t, err)
	require.Equal(t, c.backupFor(Destination{}), backup)
}

// Its pieces could otherwise not be freed while they are decoded, and a replica would hold three states.
func TestAViewForABackupLeavesOutARestoreUnderWay(t *testing.T) {
	c := newBulkAt(t, version.Newest, time.Second)
	c.do(c.other, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k", Value: make([]byte, 3*pieceBytes)}}})
	want := c.backupFor(Destination{})

	for piece := range Pieces(want) {
		var state []byte
		collect := func(piece []byte) error { state = append(state, piece...); return nil }
		require.NoError(t, c.m.FreezeForBackup().Encode(&sync.Mutex{}, func(int64) error { return nil }, collect))
		require.Less(t, len(state), len(want)+pieceBytes/2)
		_, err := Backup(state)
		require.NoError(t, err)

		require.Equal(t, command.OK, c.try(c.other, command.OpRestore, piece).Code, "the replica keeps the pieces")
	}
}

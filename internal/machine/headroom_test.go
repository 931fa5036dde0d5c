package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func newThirdBulk(t *testing.T, limits command.Bounds) *bulk {
	c := newBulk(t, limits)
	c.do(0, command.OpVersion, &command.SetVersion{To: version.Third})
	return c
}

// send applies a command of the owner. Unless cmd has a Floor, it acknowledges all earlier answers.
func (c *bulk) send(cmd command.Cmd, op command.Op, body command.Message) command.Result {
	c.seq++
	if cmd.Floor == 0 {
		cmd.Floor = c.seq
	}
	cmd.Session, cmd.Seq, cmd.Op, cmd.Body = c.owner, c.seq, op, command.Encode(body)
	c.cmds = append(c.cmds, cmd.Encode())
	return c.apply().Answers[0].Result
}

// admitted counts the commands of a filler that succeed before the first refusal.
func (c *bulk) admitted(cmd command.Cmd, filler string) (n int) {
	for ; n < 20_000; n++ {
		if op, body := fillers[filler](c, tableName(int(c.seq))); c.send(cmd, op, body).Code != command.OK {
			break
		}
	}
	return n
}

var (
	ordinary    = command.Cmd{}
	forWork     = command.Cmd{Headroom: command.WorkHeadroom}
	forOperator = command.Cmd{Headroom: command.OperatorHeadroom}
)

func TestEachLevelOfHeadroomAddsABoundedCapacity(t *testing.T) {
	for filler, limits := range map[string]command.Bounds{
		"small_keys": {Keys: 3}, "locks": {Requests: 3}, "fences": {Fences: 3}, "counters": {Counters: 3},
		"id_counters": {Blocks: 3}, "limiters": {Limiters: 3}, "queues": {Queues: 3}, "keyed_tasks": {Uniques: 3},
	} {
		t.Run(filler, func(t *testing.T) {
			c := newBulk(t, limits)
			configured := c.m.limit
			require.Equal(t, 3, c.admitted(forOperator, filler), "version 2 ignores headroom")
			c.do(0, command.OpVersion, &command.SetVersion{To: version.Third})
			require.Zero(t, c.admitted(ordinary, filler))
			require.Equal(t, 1000, c.admitted(forWork, filler))
			require.Equal(t, 1000, c.admitted(forOperator, filler))
			require.Zero(t, c.admitted(command.Cmd{Headroom: 255}, filler))
			require.Equal(t, configured, c.m.limit)
			require.NoError(t, c.m.Check())
		})
	}
}

func TestEachShareOfMemoryOutlastsThoseBeforeItAndTheBackupFits(t *testing.T) {
	c := newThirdBulk(t, command.Bounds{Memory: testMemory})
	c.admitted(forWork, "large_keys")
	for range 5 {
		_, first, _ := c.m.keys.byName.Min()
		c.do(c.owner, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyDelete, Key: first}}})
	}
	require.Positive(t, c.admitted(ordinary, "tasks"))
	require.Greater(t, c.admitted(ordinary, "counters"), 100)
	for code := command.OK; code == command.OK; { // it stores nothing but the result
		code = c.send(command.Cmd{Once: command.OnceKey{Key: tableName(int(c.seq))}}, command.OpTxn,
			&command.Txn{Checks: []command.Check{{Key: "absent"}}}).Code
		require.Contains(t, []command.Code{command.OK, command.Full}, code)
	}
	require.Greater(t, c.admitted(forWork, "tasks"), 100)
	require.Greater(t, c.admitted(forOperator, "counters"), 100)
	require.Greater(t, c.admitted(ordinary, "fences"), 100)
	require.Greater(t, c.admitted(forWork, "fences"), 100)
	require.LessOrEqual(t, c.m.memory(), uint64(testMemory))
	require.LessOrEqual(t, c.m.MemoryToRestore(), uint64(testMemory))

	c.do(c.other, command.OpBounds, &command.Bounds{Memory: testMemory / 2})
	require.InDelta(t, 450, c.admitted(ordinary, "locks"), 50, "some holds are always possible")
}

func TestIdleNamesMakeRoomForLocksAndWork(t *testing.T) {
	c := newThirdBulk(t, command.Bounds{Memory: testMemory})
	c.fill("large_keys")
	use := func(name string) command.Token {
		token := c.do(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name}).Token
		c.do(c.owner, command.OpRelease, &command.Release{Space: command.SpaceLock, Name: name, Target: c.seq, Token: token})
		return token
	}
	first := use("first")
	for i := range 2000 {
		use(tableName(i))
	}
	require.Greater(t, use("first"), first)
	require.LessOrEqual(t, c.m.MemoryToRestore(), uint64(testMemory))
	require.Positive(t, c.admitted(forWork, "large_keys"))
	require.NoError(t, c.m.Check())
}

func TestAnOperatorGetsInFarAboveTheLimits(t *testing.T) {
	c := newThirdBulk(t, command.Bounds{Sessions: 2500, Outstanding: 100})
	c.fill("sessions")
	require.Equal(t, 100, c.admitted(command.Cmd{Floor: 1}, "counters"))
	require.Equal(t, 100, c.admitted(command.Cmd{Floor: 1, Headroom: command.WorkHeadroom}, "counters"))
	require.Equal(t, command.OK, c.send(command.Cmd{Floor: 1}, command.OpBounds, &command.Bounds{Sessions: 1, AllAnswers: 1, Memory: 1}).Code)

	opened := c.send(forOperator, command.OpOpenSession, &command.OpenSession{Node: "operator", TTL: second})
	require.Equal(t, command.OK, opened.Code)
	c.owner = command.SessionID(opened.N)
	require.Equal(t, command.OK, c.send(forOperator, command.OpBounds, &defaultBounds).Code)
	require.Equal(t, defaultBounds, c.m.limit)
}

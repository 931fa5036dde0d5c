package machine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

func newReserveBulk(t *testing.T, clusterVersion uint64) *bulk {
	c := newBulk(t, command.Bounds{Memory: testMemory})
	c.do(0, command.OpVersion, &command.SetVersion{To: clusterVersion})
	return c
}

// endAll claims the first tasks in turn, and ends their attempts.
func (c *bulk) endAll(tasks int, end command.End) {
	for i := range tasks {
		c.do(c.owner, command.OpWant, &command.Want{Queue: "q", N: 1, Reader: end.Reader})
		end.ID, end.Claim = command.TaskID(firstTask+i), command.Token(i+1)
		require.Equal(c.tb, []byte{0}, c.do(c.owner, command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{end}}).Body)
	}
}

func (c *bulk) fillWithEmptyTasks(cmd command.Cmd, spec command.TaskSpec) (n int) {
	for c.send(cmd, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{spec}}).Code == command.OK {
		n++
	}
	return n
}

func (c *bulk) fillResults() {
	for range 100 {
		c.submit(command.TaskSpec{})
	}
	c.endAll(100, command.End{How: command.EndDone, Result: make([]byte, 6000)})
}

func TestWhatABacklogReportsLeavesRoomAndTheBackupFits(t *testing.T) {
	testsize.LargeRaced(t)
	text := strings.Repeat("e", 100)
	for name, end := range map[string]command.End{
		"retries":     {How: command.EndRetry, Delay: second, Err: text},
		"empty_error": {How: command.EndRetry, Delay: second},
		"deaths":      {How: command.EndDead, Err: text},
		"undecodable": {How: command.EndRelease, Reader: 7, Err: text},
		"cursors":     {How: command.EndRelease, Delay: second, Checkpoint: make([]byte, 240)},
	} {
		t.Run(name, func(t *testing.T) {
			c := newReserveBulk(t, version.Seventh)
			tasks := c.fillWithEmptyTasks(ordinary, command.TaskSpec{})
			c.endAll(tasks, end)

			if end.How != command.EndDead {
				require.Greater(t, c.admitted(forWork, "tasks"), 20, "follow-ups, even for a queue with a backlog")
			}
			require.Greater(t, c.admitted(forOperator, "counters"), 100)
			require.Equal(t, command.OK, c.restoreFrom(t, c).Code)

			require.Equal(t, end.Err, taskOf(t, c.m, firstTask).Err)
			if end.Checkpoint == nil {
				require.Contains(t, taskOf(t, c.m, command.TaskID(firstTask+tasks-1)).Err, "the error was not stored")
			}
		})
	}
}

// Fair keys, groups and the like are counted beside errors, but must not take their allowance.
func TestTheFirstErrorsAreStoredWhateverHasFilledTheMemory(t *testing.T) {
	for _, how := range []command.TaskEnd{command.EndRetry, command.EndDead} {
		c := newReserveBulk(t, version.Seventh)
		c.fillWithEmptyTasks(forOperator, command.TaskSpec{FairKey: "tenant"})
		c.endAll(30, command.End{How: how, Delay: second, Err: "timeout"})
		require.Equal(t, "timeout", taskOf(t, c.m, firstTask+29).Err)
	}
}

func TestAllWritersTogetherStayWithinTheMemoryLimit(t *testing.T) {
	c := newReserveBulk(t, version.Seventh)
	c.fillResults()
	results := c.stats().Done

	require.Positive(t, c.admitted(forWork, "tasks"))
	require.Positive(t, c.admitted(forWork, "queues"))
	require.Equal(t, results, c.stats().Done, "results give way only to what version 6 would refuse")

	require.Positive(t, c.admitted(forOperator, "small_keys"))
	require.Positive(t, c.admitted(forWork, "fences"))
	require.Positive(t, c.admitted(forWork, "workers"))
	require.InDelta(t, 130, c.admitted(ordinary, "buckets"), 50)
	for _, dir := range []string{"clatter.service/", "clatter.shard/g/member/"} {
		n := 0
		for c.try(c.owner, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: fmt.Sprint(dir, n), Value: tableValue}}}).Code == command.OK {
			n++
		}
		require.InDelta(t, 100, n, 50, dir)
	}

	require.LessOrEqual(t, c.m.memory(), uint64(testMemory))
	require.Greater(t, c.stats().Done, results/2)
	require.NoError(t, c.m.Check())
	require.Equal(t, command.OK, c.restoreFrom(t, c).Code)
}

func TestAnUnfinishedRestoreDropsNoResult(t *testing.T) {
	c := newReserveBulk(t, version.Seventh)
	c.fillResults()
	results := c.stats().Done

	c.do(c.owner, command.OpRestore, &command.Restore{Size: testMemory * 3 / 4, Data: []byte{1}})
	c.do(0, command.OpTick, &command.CloseSession{})
	require.Equal(t, results, c.stats().Done)
}

func TestEveryLimitThatRefusesACheckpointIsReported(t *testing.T) {
	for limit, bounds := range map[command.BoundID]command.Bounds{
		command.NoBound: {}, command.BoundMemory: {Memory: 1000}, command.BoundPending: {Pending: 100}, command.BoundLedger: {Ledger: 300},
	} {
		for _, how := range []command.TaskEnd{command.EndCheckpoint, command.EndRetry, command.EndRelease, command.EndDead} {
			for _, v := range []uint64{version.Second, version.Seventh} {
				c := newReserveBulk(t, v)
				c.submit(command.TaskSpec{})
				c.do(c.owner, command.OpWant, &command.Want{Queue: "q", N: 1})
				c.do(c.owner, command.OpBounds, &bounds)

				var want []command.RefusedCheckpoint
				if limit != command.NoBound {
					want = append(want, command.RefusedCheckpoint{Queue: "q", ID: firstTask, Limit: limit})
				}
				c.add(c.owner, command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: firstTask, Claim: 1, How: how, Checkpoint: make([]byte, 257)}}})
				require.Equal(t, want, c.apply().RefusedCheckpoints, "end %d at version %d", how, v)
			}
		}
	}
}

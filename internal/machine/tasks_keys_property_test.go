package machine

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

// keyChance makes random calls on a few keys of one queue.
type keyChance struct {
	*timedRig
	*rand.Rand
	started map[command.Token]bool
}

func (c *keyChance) key() string { return []string{"", "a", "b", "c"}[c.IntN(4)] }

func (c *keyChance) limits() command.PerKeySettings {
	return command.PerKeySettings{MaxReady: 4 * c.Uint64N(4), Every: c.Uint64N(3) * second, Burst: c.Uint64N(3)}
}

func (c *keyChance) tasks(states uint64) []command.TaskInfo {
	var list command.TaskList
	res := c.m.Query(&command.Query{Kind: command.QueryTasks, Name: "q", Filter: command.TaskFilter{States: states}})
	require.NoError(c.t, command.Decode(res.Body, &list))
	return list.Tasks
}

func (c *keyChance) step() {
	switch n := c.IntN(20); {
	case n < 4:
		var specs []command.TaskSpec
		for range 1 + c.IntN(4) {
			specs = append(specs, command.TaskSpec{
				FairKey: c.key(), OrderKey: c.key(), Priority: uint8(c.IntN(2)), Deadline: c.Uint64N(2) * 40 * second,
			})
		}
		c.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: specs})
	case n < 6:
		c.do(command.OpWant, &command.Want{Queue: "q", N: c.Uint64N(6)})
	case n < 11:
		c.endSome()
	case n < 13:
		c.do(command.OpControlKey, &command.ControlKey{
			Queue: "q", Key: c.key(), Action: command.KeyAction(1 + c.IntN(4)), For: []uint64{second, math.MaxInt64}[c.IntN(8)/7],
			Override: command.KeyOverride{Set: command.Setting(c.Uint64()) & command.KeyOverridable, MaxRunning: c.Uint64N(3), PerKeySettings: c.limits()},
		})
	case n < 14:
		c.limitKeys(c.limits())
	case n < 16:
		c.do(command.OpSweep, &command.Sweep{Queue: "q", Key: c.key(), Filter: command.TaskFilter{States: 1 << command.StateDead}})
	default:
		c.pass([]time.Duration{0, time.Second, time.Second, time.Minute}[c.IntN(4)])
	}
}

func (c *keyChance) endSome() {
	hows := []command.TaskEnd{command.EndDone, command.EndDead, command.EndDead, command.EndRetry, command.EndRelease, command.EndLost}
	var ends []command.End
	for _, x := range c.tasks(1<<command.StateRunning | 1<<command.StateStopping) {
		if c.IntN(3) > 0 {
			ends = append(ends, command.End{
				ID: x.ID, Claim: x.Claim, How: hows[c.IntN(len(hows))], Delay: c.Uint64N(2) * second,
				Unstarted: c.IntN(2) == 0, PauseKey: c.Uint64N(8) / 7 * 3 * second,
			})
		}
	}
	c.do(command.OpFinish, &command.Finish{Queue: "q", Ends: ends})
}

// checkStarts fails if a task has just started before an older one of its order key, or under an endless pause
// that began earlier.
func (c *keyChance) checkStarts(endless []string) {
	unfinished := c.tasks(1<<command.StateDone - 1)
	for i, x := range unfinished {
		if x.State != "running" || c.started[x.Claim] {
			continue
		}

		c.started[x.Claim] = true
		overtakes := slices.ContainsFunc(unfinished[:i], func(y command.TaskInfo) bool { return y.OrderKey == x.OrderKey })
		require.False(c.t, overtakes && x.OrderKey != "", "task %x is out of order", x.ID)
		paused := slices.Contains(endless, x.Details.FairKey) && c.keyStats(x.Details.FairKey).PausedUntil == math.MaxInt64
		require.False(c.t, paused, "task %x has a paused key", x.ID)
	}
}

// The rig checks the invariants after each entry, and compares the state with one that comes from a snapshot.
func TestLimitedKeysSurviveAnyCommandsAndSnapshots(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	starts := 0
	for seed := range testsize.Pick[uint64](3, 300) {
		c := &keyChance{timedRig: newTimedRig(t, version.KeyLimits), Rand: rand.New(rand.NewPCG(seed, 9)), started: map[command.Token]bool{}}
		c.do(command.OpBounds, &command.Bounds{Slice: 1 + seed%3, Finished: 5, Dead: seed % 2 * 6})
		for range 200 {
			endless := slices.DeleteFunc([]string{"a", "b", "c"}, func(key string) bool { return c.keyStats(key).PausedUntil != math.MaxInt64 })
			c.step()
			c.checkStarts(endless)
		}
		starts += len(c.started)

		fresh := newTimedRig(t, version.KeyLimits)
		fresh.restore(c.timedRig)
		c.restore(fresh)
	}
	require.Greater(t, starts, 50)
}

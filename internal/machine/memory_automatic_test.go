package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

// visit increments a counter that exists under a request ID, whose key has the length of the API's.
func (c *bulk) visit(cmd command.Cmd, id int, suffix string) command.Result {
	cmd.Once = command.OnceKey{Key: fmt.Sprintf("visits/%024d%s", id, suffix), Digest: make([]byte, 16)}
	return c.send(cmd, command.OpAdd, &command.Add{Name: "visits", Delta: 1})
}

func (c *bulk) visits() int { return int(c.m.counters.values["visits"]) }

// Clients of 0.7.0 send the second mark.
var automaticSuffixes = []string{command.AutomaticSuffix, command.UnmarkedSuffix}

func TestAFullClusterAdmitsAutomaticIDsAndKeepsThoseOfPrograms(t *testing.T) {
	testsize.LargeRaced(t)
	const own, perSecond, seconds = 200, 10, 900 // 10 a second are 160 at 64 MiB

	for _, suffix := range automaticSuffixes {
		t.Run(suffix, func(t *testing.T) {
			c := newReserveBulk(t, version.AutomaticRequestIDs)
			ownSuffixes := []string{"", command.RequestSuffix, command.UnmarkedSuffix}
			for id := range own {
				c.visit(ordinary, -1-id, ownSuffixes[id%3])
			}
			c.fillWithEmptyTasks(forWork, command.TaskSpec{})
			require.Equal(t, command.Full, c.visit(ordinary, -1-own, command.RequestSuffix).Code)
			stored := c.m.storedMemory()

			var afterTwoMinutes uint64
			for id := range perSecond * seconds {
				c.clock += second / perSecond
				require.Equal(t, command.OK, c.visit(ordinary, id, suffix).Code, id)
				require.Equal(t, command.OK, c.visit(ordinary, max(id-59*perSecond, 0), suffix).Code, "a repeat after 59 s")
				if id == 120*perSecond {
					afterTwoMinutes = c.m.memory()
				}
			}
			for id := range own {
				require.Equal(t, command.OK, c.visit(ordinary, -1-id, ownSuffixes[id%3]).Code)
			}

			require.Equal(t, own+perSecond*seconds, c.visits(), "no repeat has had an effect")
			require.InDelta(t, stored, c.m.storedMemory(), 200, "the shares are untouched")
			require.InDelta(t, afterTwoMinutes, c.m.memory(), 1000)
			require.NoError(t, c.m.Check())
		})
	}
}

func TestAutomaticIDsDoNotFillACluster(t *testing.T) {
	c := newReserveBulk(t, version.AutomaticRequestIDs)
	c.visit(ordinary, -1, "")
	c.admitted(ordinary, "tasks")
	c.do(c.owner, command.OpBounds, &command.Bounds{Memory: testMemory + testMemory/50})

	for id := range 2000 {
		c.clock += second / 5
		require.Equal(t, command.OK, c.visit(forWork, id, command.AutomaticSuffix).Code)
	}
	require.Positive(t, c.admitted(ordinary, "tasks"))
}

// Such an ID may be a program's own.
func TestAnUnmarkedIDThatVersion7AdmitsKeepsItsHour(t *testing.T) {
	for _, caller := range []command.Cmd{ordinary, forWork} {
		c := newReserveBulk(t, version.AutomaticRequestIDs)
		c.visit(ordinary, -1, "")
		c.fillWithEmptyTasks(caller, command.TaskSpec{})

		for id := range 3000 {
			c.clock += second
			require.Equal(t, command.OK, c.visit(caller, id, command.UnmarkedSuffix).Code)
		}
		c.visit(caller, 0, command.UnmarkedSuffix)
		require.Equal(t, 1+3000, c.visits())
	}
}

func TestAFullClusterKeepsAnUnmarkedIDAsLongAsVersion7WithRoom(t *testing.T) {
	testsize.LargeRaced(t)
	// remembered reports whether the first of some calls, one every two seconds, is still recognized after the last.
	remembered := func(c *bulk, first, others string, calls int) bool {
		require.Equal(t, command.OK, c.visit(ordinary, 0, first).Code)
		for id := range calls {
			c.clock += 2 * second
			require.Equal(t, command.OK, c.visit(ordinary, 1+id, others).Code)
		}
		require.Equal(t, command.OK, c.restoreFrom(t, c).Code)
		c.visit(ordinary, 1+calls, others)

		visits := c.visits()
		require.Equal(t, command.OK, c.visit(ordinary, 0, first).Code)
		return c.visits() == visits
	}

	for _, calls := range []int{100, 500, 1000, 1500} {
		want := remembered(newReserveBulk(t, version.Seventh), command.RequestSuffix, command.RequestSuffix, calls)
		require.Equal(t, calls <= 1000, want, calls)

		for _, others := range automaticSuffixes {
			c := newReserveBulk(t, version.AutomaticRequestIDs)
			c.visit(ordinary, -1, "")
			c.fillWithEmptyTasks(forOperator, command.TaskSpec{})
			for id := -2; c.visit(ordinary, id, command.RequestSuffix).Code == command.OK; id-- {
				require.Greater(t, id, -1000, "the small room for once keys has an end")
			}

			require.Equal(t, want, remembered(c, command.UnmarkedSuffix, others, calls), "%d calls with %s", calls, others)
			require.LessOrEqual(t, c.m.memory(), uint64(testMemory))
			require.NoError(t, c.m.Check())
		}
	}
}

// flood sends automatic IDs at one instant until they are refused.
func (c *bulk) flood(first int) (n int, refusal command.Result) {
	for ; ; n++ {
		if r := c.visit(ordinary, first+n, command.AutomaticSuffix); r.Code != command.OK {
			return n, r
		}
	}
}

func TestAFullClusterTakesAsManyAutomaticIDsAsOneWithRoom(t *testing.T) {
	before := newReserveBulk(t, version.Seventh)
	want := 0
	for before.visit(ordinary, want, command.RequestSuffix).Code == command.OK {
		want++
	}

	c := newReserveBulk(t, version.AutomaticRequestIDs)
	c.visit(ordinary, -1, "")
	c.fillWithEmptyTasks(forOperator, command.TaskSpec{})
	for minute := range 3 {
		n, refusal := c.flood(minute * 2 * want)
		require.InDelta(t, want, n, 1)
		require.Equal(t, command.BoundMemory, refusal.RefusedBy())
		require.Contains(t, refusal.Exhausted(), "request IDs")
		c.clock += 60 * second
	}
}

func TestFinishedTasksGiveWayToAutomaticIDs(t *testing.T) {
	for _, idsFirst := range []bool{true, false} {
		c := newReserveBulk(t, version.AutomaticRequestIDs)
		c.visit(ordinary, -1, "")
		c.fillResults()
		results := c.stats().Done

		if idsFirst {
			c.flood(0)
			require.Equal(t, results, c.stats().Done, "but not in a cluster with room")
		}
		for _, filler := range []string{"tasks", "small_keys", "buckets"} {
			c.admitted(forOperator, filler)
		}
		c.flood(1e6)

		require.LessOrEqual(t, c.m.memory(), uint64(testMemory))
		require.Less(t, c.stats().Done, results/2)
		require.NoError(t, c.m.Check())

		ids := c.m.onceKeys.Automatic.Len()
		require.Equal(t, command.OK, c.restoreFrom(t, c).Code)
		require.Equal(t, ids, c.m.onceKeys.Automatic.Len(), "a backup has them")
	}
}

func TestADeletionVoidsTheResultOfAnAutomaticID(t *testing.T) {
	c := newReserveBulk(t, version.AutomaticRequestIDs)
	c.visit(ordinary, 1, command.AutomaticSuffix)
	c.do(c.owner, command.OpDelete, &command.Delete{Kind: command.RecordCounter, Name: "visits"})

	c.visit(ordinary, 1, command.AutomaticSuffix)
	require.Equal(t, 1, c.visits())
}

package machine

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// handle runs four tasks of queue q at once. Each submits c and succeeds. It returns how many submits were refused.
func (r shareRig) handle(c *command.Submit) (refused int) {
	r.send(command.WorkHeadroom, command.OpWant, &command.Want{Queue: "q", N: 4})
	var claims command.Assignment
	require.NoError(r.t, command.Decode(r.m.Query(&command.Query{Kind: command.QueryClaims, Name: "q", Session: r.session}).Body, &claims))
	require.Len(r.t, claims.Tasks, 4)

	finish := &command.Finish{Queue: "q"}
	for _, x := range claims.Tasks {
		if r.send(command.WorkHeadroom, command.OpSubmit, c).Code != command.OK {
			refused++
		}
		finish.Ends = append(finish.Ends, command.End{ID: x.ID, Claim: x.Claim, How: command.EndDone})
	}
	r.send(command.WorkHeadroom, command.OpFinish, finish)
	return refused
}

// crowdedRig has a key at its share of the memory, and a second one that has taken the room beside it.
func crowdedRig(t *testing.T, v uint64, key string) shareRig {
	r := newShareRig(t, v)
	for key == "" && r.percentUsed() < 3 { // only then do tasks without a key have a share
		r.fail("q", key, 10_000)
	}
	for r.percentUsed() < 57 {
		if r.offer("q", key, 10_000).Code != command.OK {
			break
		}
	}
	untilRefused(func() command.Result { return r.offer("other", "paused", 10_000) })
	return r
}

func TestKeySharesLetAChainGoOnBesideAnotherFullKey(t *testing.T) {
	for _, v := range []uint64{version.DeadShares - 1, version.DeadShares} {
		for _, key := range []string{"chains", ""} {
			t.Run(fmt.Sprint(v, key), func(t *testing.T) {
				r := crowdedRig(t, v, key)
				for range 100 {
					require.Zero(t, r.handle(submitOf("q", key, 10_000)))
				}
			})
		}
	}
}

func TestKeySharesStopAFanOutBesideAnotherFullKey(t *testing.T) {
	for _, width := range []int{2, 5, 20} {
		r := crowdedRig(t, version.DeadShares, "runaway")
		before := r.percentUsed()
		fanOut := submitOf("q", "runaway", 10_000)
		fanOut.Tasks = slices.Repeat(fanOut.Tasks, width)

		refused := 0
		for range 10 {
			refused += r.handle(fanOut)
			r.pass(0) // compares the state with its snapshot
		}
		require.NotZero(t, refused)
		require.LessOrEqual(t, r.percentUsed(), before+2)
		require.Equal(t, command.OK, r.offer("idle", "small", 10_000).Code)
		require.Zero(t, r.handle(submitOf("q", "runaway", 10_000)), "its chains go on")
	}
}

func TestKeySharesLetAChainGoOnAtTheLimitsOfItsQueue(t *testing.T) {
	for name, c := range map[string]struct {
		pending     uint64
		size, batch int
	}{"MaxReady": {0, 0, 1000}, "bytes": {100 << 20, 100_000, 1}} {
		t.Run(name, func(t *testing.T) {
			r := shareRig{newTimedRig(t, version.DeadShares)}
			r.do(command.OpBounds, &command.Bounds{Pending: c.pending})
			for _, key := range []string{"chains", "other"} {
				s := submitOf("q", key, c.size)
				if key == "other" {
					s.Tasks[0].Delay = 1 << 50
				}
				s.Tasks = slices.Repeat(s.Tasks, c.batch)
				untilRefused(func() command.Result { return r.send(command.NoHeadroom, command.OpSubmit, s) })
			}
			for range 10 {
				require.Zero(t, r.handle(submitOf("q", "chains", c.size)))
			}
		})
	}
}

func TestKeySharesForgetTheSizeOfAKeyThatHasRoomAgain(t *testing.T) {
	r := crowdedRig(t, version.DeadShares, "large")
	grow := func() command.Result {
		return r.send(command.WorkHeadroom, command.OpSubmit, submitOf("q", "large", 10_000))
	}
	untilRefused(grow)
	r.endAll("other", command.End{How: command.EndDone})
	accepted, _ := untilRefused(grow)

	require.Greater(t, accepted, uint64(20))
	require.Zero(t, r.handle(submitOf("q", "large", 10_000)))
}

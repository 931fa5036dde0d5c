package app

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
)

// contest has alice and bob compete for one name. In elections, bob has the highest preference.
type contest struct {
	*rig
	space command.Space
	users map[rune]*user
}

func newContest(t *testing.T, space command.Space, rules uint64) contest {
	r := newRig(t)
	r.twin = true
	r.raise(rules)
	return contest{r, space, map[rune]*user{'a': r.login("alice"), 'b': r.login("bob")}}
}

// request takes the initials of the members.
func (c contest) request(members string, more ...string) {
	for _, initial := range members {
		m := &command.Acquire{Space: c.space, Name: "s", More: more}
		if initial == 'b' && c.space == command.SpaceElection {
			m.Score = math.MaxUint64
		}
		require.Contains(c.t, []command.Code{command.OK, command.Queued}, c.users[initial].do(command.OpAcquire, m).Code)
	}
}

// serve releases n holds and returns the initials of their members.
func (c contest) serve(n int) (order string) {
	for range n {
		var info command.LockInfo
		require.NoError(c.t, command.Decode(c.machine.Query(&command.Query{Kind: command.QueryLock, Space: c.space, Name: "s"}).Body, &info))
		h := info.Holders[0]
		c.users[rune(h.Node[0])].must(command.OpRelease, &command.Release{Space: c.space, Name: "s", Target: h.Hold.Seq, Token: h.Token})
		order += h.Node[:1]
	}
	return order
}

func (c contest) amendMaxHold(d time.Duration) {
	next := c.charter.Clone()
	next.Version, next.MaxHold = next.Version+1, d
	encoded, err := next.MarshalBinary()
	require.NoError(c.t, err)
	m := wire.Amendment{Charter: encoded}
	for _, r := range next.Replicas {
		m.Approvals = append(m.Approvals, c.charter.Approve(next, privateKey(r.Name)))
	}
	c.ask("alice", wire.Call{Kind: wire.CallAmend, Body: m.Encode()})
	require.Equal(c.t, d, c.charter.MaxHold)
}

func TestMembersTakeTurnsUnderMaxHold(t *testing.T) {
	for _, space := range []command.Space{command.SpaceLock, command.SpaceElection} {
		for rules, want := range map[uint64]string{FirstRules: "bbbbbaa", SecondRules: "bbababb"} {
			c := newContest(t, space, rules)
			c.request("bbbbbaa")
			require.Equal(t, want, c.serve(7))
		}
	}
	c := newContest(t, command.SpaceLock, SecondRules)
	c.request("bbbb", "s2")
	c.request("a")
	require.Equal(t, "bbabb", c.serve(5), "waits for several locks")
}

func TestAPreferenceCountsOnlyWithinATurn(t *testing.T) {
	c := newContest(t, command.SpaceElection, SecondRules)
	c.request("ba")
	order := ""
	for range 4 {
		c.request("b")
		order += c.serve(1)
	}
	require.Equal(t, "bbab", order)
}

func TestWaitsKeepTheirOrderWhenTurnsBeginAndEnd(t *testing.T) {
	c := newContest(t, command.SpaceLock, FirstRules)
	c.request("bbb")
	c.raise(SecondRules)
	c.request("bbba")
	c.amendMaxHold(0)
	c.request("bbba")
	c.amendMaxHold(time.Second)
	c.request("bba")
	c.machine.ResetScores(0) // the last turn
	c.request("aab")
	require.Equal(t, "bbb"+"babb"+"bbba"+"bab"+"aba", c.serve(17))
	require.Empty(t, slices.Collect(c.machine.Places(c.space, "s")))
}

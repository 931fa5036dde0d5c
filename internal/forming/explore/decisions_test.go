package explore

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/forming"
)

// answer is what one of three former voters says in a census. A world has no non-voters, and no node in it
// has a leader that its neighbours cannot reach.
type answer int

const (
	silent answer = iota
	survivor
	hasLeader
	replaced
	replacedByNonVoter // which claims a leader and the newest state
	answers
)

func census(given [3]answer, reset bool) (e forming.Evidence) {
	var members []forming.Process
	var all []string
	for i := range given {
		members = append(members, forming.Process{ID: uint64(i + 1), Name: name(i), Addr: address(i, 1)})
		if given[i] != silent || !reset {
			all = append(all, address(i, 1))
		}
	}
	for i, a := range given {
		r := forming.Report{Self: members[i], Members: members, Voters: [][]uint64{{1, 2, 3}}, Source: forming.FromReplica, Index: 1}
		switch a {
		case silent:
			continue
		case hasLeader:
			r.Veto = "has a leader"
		case replaced:
			r.Self.ID, r.Source, r.Index = r.Self.ID+10, forming.FromPeer, 0
		case replacedByNonVoter:
			r.Self.ID, r.NonVoter, r.Veto, r.Index = r.Self.ID+10, true, "has a leader", 9
		default:
		}
		r.Confirmed = all // without reset, an operator's word from before the silent nodes were cut off
		e.Nodes = append(e.Nodes, r)
	}
	return e
}

func TestEachCensusOfThreeVotersGetsItsVerdict(t *testing.T) {
	for code := range answers * answers * answers {
		given, count := [3]answer{code % answers, code / answers % answers, code / answers / answers}, [answers]int{}
		for _, a := range given {
			count[a]++
		}
		if count[silent] == len(given) {
			continue
		}
		for _, reset := range []bool{false, true} {
			start, err := forming.Decide(census(given, reset))
			running := count[hasLeader] > 0 || count[survivor] > 1
			allowed := !running && count[survivor]+count[replaced] > 0 && (count[silent] == 0 || reset)
			require.Equal(t, allowed, err == nil, "answers %v, reset %v: %v", given, reset, err)
			require.False(t, running && errors.Is(err, forming.ErrUncertain), "no reset is advised beside a running group: answers %v", given)
			if allowed {
				want := map[int]answer{0: replaced, 1: survivor}[count[survivor]]
				require.Equal(t, want, given[start.Heir[0]-'a'], "answers %v", given)
			}
		}
	}
}

// A world counts in ticks. This test has the exact waits for leases.
func TestEachWaitIsAsLongAsTheManualSays(t *testing.T) {
	lasts := func(want time.Duration, e forming.Evidence) {
		t.Helper()
		_, err := forming.Decide(e)
		wait, _ := errors.AsType[*forming.Wait](err)
		require.NotNil(t, wait, "%v", err)
		require.Equal(t, want, wait.Left)
	}
	leases := []time.Duration{1100 * time.Millisecond, 11 * time.Second, 66 * time.Second}
	for _, own := range leases {
		for _, known := range leases {
			longest := max(own, known)
			lasts(max(15*time.Second, 5*time.Second+longest), forming.Evidence{Claim: &forming.Claim{Held: true, Lease: known}, Lease: own})
			lasts(15*time.Second+longest, forming.Evidence{Claim: &forming.Claim{Held: true, Lease: known, Strict: true}, Lease: own})
			e := census([3]answer{survivor, replaced, replaced}, false)
			e.Lease, e.Nodes[0].Lease = own, known
			lasts(longest, e)
		}
	}
}

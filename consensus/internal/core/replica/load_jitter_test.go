package replica

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// offer lets a command of 2 kB arrive every 3 ms for 30 s. commit says how long an entry takes that is proposed
// at a time, whatever its size. offer returns the longest time that a command waited for room after from.
func offer(l *load, from uint64, locks bool, commit func(now uint64) uint64) (longest uint64) {
	type entry struct{ ends, bytes uint64 }
	var entries []entry
	var arrivals []uint64
	cmds := slices.Repeat([][]byte{make([]byte, 2000)}, 10_000)

	for now := uint64(ms); now < 30_000*ms; now += 3 * ms {
		for ; len(entries) > 0 && entries[0].ends <= now; entries = entries[1:] {
			l.applied += entries[0].bytes
		}
		if locks {
			l.accompany(now)
		}

		arrivals = append(arrivals, now)
		n, bytes := l.admit(cmds[:len(arrivals)], now)
		if now > from {
			longest = max(longest, now-arrivals[0])
		}
		if n > 0 {
			l.depart(bytes, bytes, now)
			arrivals, entries = arrivals[n:], append(entries, entry{now + commit(now), uint64(bytes)})
		}
	}
	return longest
}

func TestTasksDoNotWaitForRoomOnceCommitsHaveBecomeUnsteady(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 1))
		longest := offer(&load{}, 6000*ms, seed%2 == 0, func(now uint64) uint64 {
			if now < 1000*ms {
				return 2 * ms
			}
			return 20*ms + random.Uint64N(80*ms)
		})
		require.Less(t, longest, uint64(300*ms), "with seed %d, a task waits longer than a probe can take", seed)
	}
}

func TestAStallDoesNotReduceTheLoad(t *testing.T) {
	l := &load{}
	offer(l, 0, false, func(uint64) uint64 { return 40 * ms })
	l.applied = l.packed
	l.arrive(30_000 * ms)
	room := l.room

	for range 10 {
		l.depart(2*leastLoad, 2*leastLoad, 30_000*ms)
	}
	l.applied = l.packed
	l.arrive(31_000 * ms)
	require.Equal(t, room, l.room)
}

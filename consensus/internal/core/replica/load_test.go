package replica

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestALockOvertakesTheTasksThatWait(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.elect(1)
	s := leader.open("a", 1<<40)
	leader.busy = true // what is committed waits to be applied
	before := len(leader.packed)
	tasks := command.Encode(&command.Cmd{Session: s, Op: command.OpSubmit, Body: make([]byte, 1<<10)})
	for range 100 {
		require.True(t, leader.Enqueue(Bulk, tasks))
	}
	c.settle()
	add(leader, s, 1)
	c.settle()
	add(leader, s, 2)
	c.settle()
	var order [][Lines]int
	for _, p := range leader.packed[before:] {
		order = append(order, p.Commands)
	}
	require.Equal(t, [][Lines]int{{Bulk: 3}, {Prompt: 1}, {Prompt: 1}}, order, "as many tasks as are always allowed, then each lock at once")
	leader.busy = false
	c.pass(100 * ms)
	require.Zero(t, leader.DropQueued(), "the others followed as the first ones were applied")
	took := 0
	for _, p := range leader.packed[before:] {
		took += p.Commands[Bulk]
	}
	require.Equal(t, 100, took)
}

// way is where a load goes: each parcel takes a time of its own for the distance, and one after
// the other what their bytes cost.
func way(l *load, distance, perKiB uint64, rounds int) (most, slowest uint64) {
	cmds := make([][]byte, 1<<14)
	for i := range cmds {
		cmds[i] = make([]byte, 1<<10)
	}
	type trip struct {
		end     uint64 // when it is applied
		entries uint64
	}
	var trips []trip
	now, free := uint64(1), uint64(0)
	for range rounds {
		if n, bytes := l.admit(cmds, now); n > 0 {
			l.depart(bytes, bytes, now)
			free = max(free, now+distance) + uint64(n)*perKiB
			trips = append(trips, trip{free, uint64(bytes)})
			most, slowest = max(most, uint64(l.out)), max(slowest, free-now)
			continue
		}
		now = trips[0].end
		l.applied += trips[0].entries
		trips = trips[1:]
	}
	return most, slowest
}

func TestTheLoadFindsOutWhatTheWayBears(t *testing.T) {
	most, slowest := way(&load{}, 50*ms, 100, 1000)
	require.Greater(t, most, uint64(4<<20), "voters far apart, and machines that work faster than that: much may be on its way")
	require.Less(t, slowest, uint64(60*ms))
	most, slowest = way(&load{}, ms/2, 200_000, 1000)
	require.Less(t, most, uint64(64<<10), "a KiB is 0.2 ms of work")
	require.Less(t, slowest, uint64(12*ms), "more than that would make a lock wait")
}

// As many tasks as make no entry much slower, while somebody wants locks; else as many as can be done.
func TestTheLoadMakesRoomForLocks(t *testing.T) {
	_, alone := way(&load{}, ms/2, 200_000, 1000)
	beside := &load{beside: 1 << 60}
	most, slowest := way(beside, ms/2, 200_000, 1000)
	require.Less(t, slowest, alone/2)
	require.GreaterOrEqual(t, most, uint64(leastLoad))
	most, _ = way(&load{beside: 1 << 60}, 50*ms, 100, 1000)
	require.Greater(t, most, uint64(4<<20), "far apart, it is the distance that takes the time")
}

func TestTheWayIsMeasuredAnew(t *testing.T) {
	l := &load{}
	way(l, ms, 100, 1000)
	require.Less(t, l.way, uint64(2*ms))
	l.renew = 0
	way(l, 50*ms, 100, 1000) // another voter is the slower one of a majority now
	require.Greater(t, l.way, uint64(50*ms))
	require.Greater(t, l.room, 4<<20)
}

func TestAMeasureWaitsUntilTheWayIsEmpty(t *testing.T) {
	l, tasks := &load{}, [][]byte{make([]byte, 10)}
	for now := uint64(1); now < 3*newMeasure; now += newMeasure / 1000 {
		before := l.packed
		if n, bytes := l.admit(tasks, now); n > 0 {
			l.depart(bytes, bytes, now)
		}
		l.applied = before // while tasks come there is always one on its way
	}
	require.Greater(t, l.renew, uint64(3*newMeasure), "it was measured each time that it was due")
}

func TestACommandAboveTheLoadGoesAlone(t *testing.T) {
	l := &load{}
	n, bytes := l.admit([][]byte{make([]byte, 1<<20), make([]byte, 1<<20)}, 1)
	require.Equal(t, 1, n)
	l.depart(bytes, bytes, 1)
	n, _ = l.admit([][]byte{{1}}, 2)
	require.Zero(t, n)
	l.applied += uint64(bytes)
	n, _ = l.admit([][]byte{{1}}, 3)
	require.Equal(t, 1, n)
}

// shipped is how many bytes a second get through, two entries at a time, where each takes base and up
// to jitter ms, whatever its size is: a disk that syncs, or voters far away.
func shipped(base, jitter float64, locks bool) int {
	r := rand.New(rand.NewPCG(1, 2))
	l := &load{}
	cmd := make([]byte, 200)
	cmds := make([][]byte, 4096)
	for i := range cmds {
		cmds[i] = cmd
	}
	type entry struct {
		at    uint64
		bytes int
	}
	var way []entry
	var done int
	now := uint64(1)
	for now < 60e9 {
		if locks {
			l.accompany(now)
		}
		for len(way) < 2 {
			n, bytes := l.admit(cmds, now)
			if n == 0 {
				break
			}
			l.depart(bytes, bytes, now)
			at := now + uint64((base+jitter*r.Float64())*1e6)
			if len(way) > 0 {
				at = max(at, way[len(way)-1].at)
			}
			way = append(way, entry{at, bytes})
		}
		now = max(now, way[0].at)
		l.applied += uint64(way[0].bytes)
		done += way[0].bytes
		way = way[1:]
	}
	return done / 60
}

// By the fastest entry alone, a way that varies would pass for one that is full.
func TestAWayThatVariesIsNotTakenForAFullOne(t *testing.T) {
	testsize.Large(t)
	for _, c := range [][2]float64{{2, 1}, {10, 20}, {50, 5}, {50, 20}, {100, 30}} {
		require.Greater(t, shipped(c[0], c[1], false), 5<<20, "%v ms and up to %v more", c[0], c[1])
		require.Greater(t, shipped(c[0], c[1], true), 2<<20, "%v ms and up to %v more, beside locks", c[0], c[1])
	}
}

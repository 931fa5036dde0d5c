package flow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// saturate keeps w full of commands for a link with this latency and rate in bytes a second. It
// returns the throughput and the longest delay of the second half.
func saturate(w *Window, now *time.Duration, latency time.Duration, rate, size int) (throughput float64, longest time.Duration) {
	const commands = 4000
	type trip struct {
		Parcel
		ends time.Duration
	}
	var trips []trip
	var free, half time.Duration
	for done := 0; done < commands || len(trips) > 0; done++ {
		for done+len(trips) < commands && (w.Free(*now) >= size || w.Parcels() == 0) {
			free = max(free, *now) + time.Duration(size)*time.Second/time.Duration(rate)
			trips = append(trips, trip{w.Send(size, *now), free + latency})
		}
		*now = trips[0].ends
		w.Done(trips[0].Parcel, *now)
		if done == commands/2 {
			half = *now
		} else if done > commands/2 {
			longest = max(longest, *now-trips[0].sent)
		}
		trips = trips[1:]
	}
	return float64(commands/2*size) / (*now - half).Seconds(), longest
}

func TestAWindowFillsTheLinkAndLimitsTheDelay(t *testing.T) {
	// One window for all cases, so that it also has to follow a link that changes.
	w, now := &Window{Target: 300 * time.Millisecond, Max: 8 << 20}, time.Duration(0)
	for _, c := range []struct {
		latency    time.Duration
		rate, size int
	}{
		{time.Millisecond, 500e6, 1 << 20},
		{time.Millisecond, 500e3, 16 << 10},
		{100 * time.Millisecond, 20e6, 64 << 10},
		{time.Millisecond, 2e6, 64 << 10},
	} {
		throughput, longest := saturate(w, &now, c.latency, c.rate, c.size)
		require.Greater(t, throughput, 0.95*float64(c.rate), "%+v", c)
		require.Less(t, longest, 2*w.Target, "%+v", c)
	}
}

func TestAnIdleWindowStartsAgain(t *testing.T) {
	w, now := &Window{Target: 300 * time.Millisecond, Max: 8 << 20}, time.Duration(0)
	saturate(w, &now, time.Millisecond, 500e6, 1<<20)
	require.Equal(t, w.Max, w.Free(now))
	require.Equal(t, MinWindow, w.Free(now+2*idleReset))
}

func TestOnlySessionsAndLocksAreNeverHeldBack(t *testing.T) {
	for line, ops := range map[Line][]command.Op{
		Prompt: {command.OpOpenSession, command.OpKeepAlive, command.OpResume, command.OpAcquire, command.OpRelease, command.OpCancelWait},
		Writes: {command.OpTxn, command.OpRestore, command.OpAnnounce, command.OpAdd},
		Bulk:   {command.OpSubmit, command.OpFinish},
	} {
		for _, op := range ops {
			require.Equal(t, line, LineOf(op, 100), "op %d", op)
		}
	}
	require.Equal(t, Writes, LineOf(command.OpAcquire, 64<<10), "a candidate with a large value")
	require.Equal(t, Prompt, LineOf(command.OpKeepAlive, 64<<10), "a renewal of many sessions")
}

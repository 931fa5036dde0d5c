package voter

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A link of 4 MiB a second with a queue that holds 100 ms: the pacer stays near what it
// carries and keeps the queue short.
func TestAPacedTransferKeepsTheQueueOfASlowLinkShort(t *testing.T) {
	const link, chunk, least = 4 << 20, 64 << 10, 2 * time.Millisecond
	now := time.Unix(0, 0)
	p := newPacer(now)
	queue, sent := 0.0, 0.0 // bytes
	worst := time.Duration(0)
	for began := now; now.Sub(began) < 20*time.Second; {
		latest := least + time.Duration(queue/link*float64(time.Second))
		p.judge(now, latest, least)
		wait := max(p.spend(now, chunk), time.Millisecond)
		now = now.Add(wait)
		queue = max(0, queue+chunk-link*wait.Seconds())
		if now.Sub(began) > 5*time.Second {
			sent += chunk
			worst = max(worst, latest-least)
		}
	}
	require.Less(t, worst, 100*time.Millisecond)
	require.Greater(t, sent/15, link*0.6)
	require.Less(t, p.rate, float64(2*link))
}

func TestAPacerWithoutAQueueSpeedsUpToItsCapAndNeverStops(t *testing.T) {
	now := time.Unix(0, 0)
	p := newPacer(now)
	for range 200 {
		now = now.Add(paceEvery)
		p.judge(now, time.Millisecond, time.Millisecond)
	}
	require.EqualValues(t, paceCap, p.rate)
	for range 200 {
		now = now.Add(paceEvery)
		p.judge(now, time.Second, time.Millisecond)
	}
	require.EqualValues(t, paceFloor, p.rate)
	require.Zero(t, p.spend(now.Add(time.Hour), paceCredit), "what was not used is kept up to a megabyte")
	require.NotZero(t, p.spend(now.Add(time.Hour), 1))
}

// On links on which a chunk takes longer than the queue that is allowed, the pacer stays
// near what they carry too: a chunk that makes others wait once is no queue.
func TestAPacedTransferUsesASlowLink(t *testing.T) {
	for _, link := range []float64{2 << 20, 12 << 20, 40 << 20} { // bytes a second
		now := time.Unix(0, 0)
		p := newPacer(now)
		const least = 2 * time.Millisecond
		queue, sent := 0.0, 0.0
		worst := time.Duration(0)
		for began := now; now.Sub(began) < 20*time.Second; {
			queue += carryChunk // all of it stands in the link before the next look
			latest := least + time.Duration(queue/link*float64(time.Second))
			p.judge(now, latest, least)
			wait := max(p.spend(now, carryChunk), 200*time.Microsecond)
			now = now.Add(wait)
			queue = max(0, queue-link*wait.Seconds())
			if now.Sub(began) > 5*time.Second {
				sent += carryChunk
				worst = max(worst, latest-least)
			}
		}
		require.Greater(t, sent/15, link*0.6, "%v", link)
		require.Less(t, worst, 150*time.Millisecond, "%v: less than half of an election timeout", link)
	}
}

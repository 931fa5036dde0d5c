package flow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// visit is a call in the model of a link.
type visit struct {
	since  time.Duration
	waiter *Waiter[*visit]
	parcel Parcel
	ends   time.Duration
	gone   bool
}

// serve lets calls of 8 kB arrive for 30 s at a link that carries 100 of them a second. patience gives
// the time for which caller i waits, or 0. It returns the share of the capacity that was useful after
// the first 5 s, and the longest time that a caller waited for an answer.
func serve(perSecond int, patience func(i int) time.Duration) (useful float64, longest time.Duration) {
	const size, each, length, warm = 8000, 10 * time.Millisecond, 30 * time.Second, 5 * time.Second
	g := NewGate[*visit](time.Second, 16<<20)
	var inFlight []*visit
	var free time.Duration
	leaving, arrived, good := map[time.Duration][]*visit{}, 0, 0

	for now := time.Millisecond; now < length; now += time.Millisecond {
		for ; arrived < int(now.Seconds()*float64(perSecond)); arrived++ {
			v := &visit{since: now}
			v.waiter = g.Push(v, AnyOrder, now)
			if d := patience(arrived); d > 0 {
				leaving[now+d] = append(leaving[now+d], v)
			}
		}

		for _, v := range leaving[now] {
			if v.gone = true; v.waiter != nil {
				g.Remove(v.waiter)
			} else if v.ends >= now {
				g.Abandon(v.since, now)
			}
		}

		for ; len(inFlight) > 0 && inFlight[0].ends <= now; inFlight = inFlight[1:] {
			v := inFlight[0]
			g.Done(v.parcel, !v.gone, now)
			if !v.gone && now > warm {
				good, longest = good+1, max(longest, now-v.since)
			}
		}

		for w := g.Next(now); w != nil && g.Fits(size, now); w = g.Next(now) {
			g.Remove(w)
			free = max(free, now) + each
			w.Call.waiter, w.Call.parcel, w.Call.ends = nil, g.Send(size, now), free+4*time.Millisecond
			inFlight = append(inFlight, w.Call)
		}
	}

	return float64(good) * each.Seconds() / (length - warm).Seconds(), max(longest, g.LongestWait(length))
}

func TestOverloadCostsOnlyTheExcess(t *testing.T) {
	for name, patience := range map[string]func(int) time.Duration{
		"200 ms":       func(int) time.Duration { return 200 * time.Millisecond },
		"1 s":          func(int) time.Duration { return time.Second },
		"3 s":          func(int) time.Duration { return 3 * time.Second },
		"0.5 s to 2 s": func(i int) time.Duration { return time.Duration(500+i*7919%1500) * time.Millisecond },
		"1 s or 4 s":   func(i int) time.Duration { return time.Duration(1+i%2*3) * time.Second },
	} {
		for _, rate := range []int{115, 150, 500} {
			useful, _ := serve(rate, patience)
			t.Logf("%s, %d a second: %.2f", name, rate, useful)
			assert.Greater(t, useful, 0.6, "%s, %d a second", name, rate)
		}
	}
}

func TestPatientCallersDoNotStarveUnderOverload(t *testing.T) {
	useful, longest := serve(500, func(i int) time.Duration { return time.Duration(min(i%10, 1)) * time.Second })
	require.Greater(t, useful, 0.75)
	require.Less(t, longest, 3*time.Second)
}

// overloaded returns a gate at 10 s whose callers leave after 1 s, and whose answers take 100 ms.
func overloaded() (g Gate[string], now time.Duration) {
	g, now = NewGate[string](time.Second, 1<<20), 10*time.Second
	g.Done(g.Send(1, now-100*time.Millisecond), true, now)
	g.Abandon(now-time.Second, now)
	return g, now
}

func drain(g *Gate[string], now time.Duration) (calls []string) {
	for w := g.Next(now); w != nil; w = g.Next(now) {
		g.Remove(w)
		calls = append(calls, w.Call)
	}
	return calls
}

func TestWhichWaiterGoesNext(t *testing.T) {
	const ms = time.Millisecond
	fill := func(g *Gate[string], now time.Duration, third Order) {
		g.Push("patient", AnyOrder, now-1100*ms)
		g.Push("late", AnyOrder, now-950*ms)
		g.Push("third", third, now-900*ms)
		g.Push("fresh", AnyOrder, now-700*ms)
	}

	for order, want := range map[Order][]string{
		AnyOrder:       {"patient", "fresh", "third", "late"},
		NeverOvertaken: {"patient", "third", "fresh", "late"},
		NeverOvertakes: {"patient", "fresh", "late", "third"},
	} {
		g, now := overloaded()
		fill(&g, now, order)
		require.Equal(t, want, drain(&g, now))
		require.Zero(t, g.Waiting())
	}

	g, now := overloaded()
	now += patienceLasts + ms
	fill(&g, now, AnyOrder)
	require.Equal(t, []string{"patient", "late", "third", "fresh"}, drain(&g, now), "without recent evidence")
}

// waste lets a hundred calls be abandoned at the given age, and answered after took.
func waste(g *Gate[string], age, took, now time.Duration) {
	for range 100 {
		p := g.Send(1000, now-took)
		g.Abandon(now-age, now)
		g.Done(p, false, now)
	}
}

// room returns how many bytes fit into an empty window.
func room(g *Gate[string], now time.Duration) (bytes int) {
	const each = 1 << 10
	for ; bytes < 1<<20 && g.Fits(each, now); bytes += each {
		defer g.Drop(g.Send(each, now), now)
	}
	return bytes
}

func TestOnlyOverloadShortensAWindow(t *testing.T) {
	const ms = time.Millisecond
	g, now := NewGate[string](time.Second, 1<<20), time.Minute
	g.Done(g.Send(1, now-4*ms), true, now)

	waste(&g, 100*ms, 160*ms, now)
	require.Equal(t, MinWindow, room(&g, now), "the answers are late, but not because of the window")

	waste(&g, 100*ms, 900*ms, now)
	require.Equal(t, cutWindow, room(&g, now))

	now += patienceLasts + ms
	require.Equal(t, MinWindow, room(&g, now), "the overload has ended")
}

func TestAShortenedWindowGrowsAgainOnAPathThatHasBecomeSlow(t *testing.T) {
	const ms = time.Millisecond
	g, now := NewGate[string](time.Second, 1<<20), time.Minute
	g.Done(g.Send(1, now-4*ms), true, now)
	waste(&g, 100*ms, 900*ms, now)

	for range 25 {
		var parcels []Parcel
		for g.Fits(1000, now) {
			parcels = append(parcels, g.Send(1000, now))
		}
		now += 200 * ms
		for _, p := range parcels {
			g.Done(p, true, now)
		}
	}
	require.Greater(t, room(&g, now), MinWindow)
}

func TestAGateWithoutATargetIsOpenUntilAnswersAreSlow(t *testing.T) {
	const trip = 160 * time.Millisecond
	g, now := NewGate[string](0, 1<<20), time.Minute
	g.Done(g.Send(1, now-trip), true, now)
	require.Equal(t, 1<<20, room(&g, now))

	g.Done(g.Send(1, now-5*trip), true, now)
	require.Equal(t, MinWindow, room(&g, now))
}

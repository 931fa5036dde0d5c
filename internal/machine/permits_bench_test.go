package machine

import (
	"fmt"
	"testing"
)

// BenchmarkGrantPermits gives a permit to each of so many at once, when one lets go who had them
// all: every replica stands still for that long.
func BenchmarkGrantPermits(b *testing.B) {
	for _, permits := range []uint64{100, 1000, maxPermits} {
		b.Run(fmt.Sprint(permits), func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				l := newLoad(b)
				l.m.sessions.limit.Outstanding = 1 << 20
				id := l.open(1)[0]
				l.add(Cmd{Session: id, Seq: 1, Floor: 1, Op: OpAcquire}, &Acquire{Space: SpaceSemaphore, Name: "s", Permits: permits, Limit: permits})
				for seq := range permits {
					l.add(Cmd{Session: id, Seq: 2 + seq, Floor: 1, Op: OpAcquire}, &Acquire{Space: SpaceSemaphore, Name: "s", Permits: 1, Limit: permits})
				}
				l.apply(l.entry())
				l.add(Cmd{Session: id, Seq: 2 + permits, Floor: 1, Op: OpRelease}, &Release{SpaceSemaphore, "s", 1, 1})
				last := l.entry()
				b.StartTimer()
				if n := len(l.apply(last).Events); n != int(permits) {
					b.Fatal(n, "were granted")
				}
			}
		})
	}
}

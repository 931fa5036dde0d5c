package machine

import (
	"fmt"
	"testing"

	"github.com/clatter-go/clatter/internal/command"
)

// BenchmarkGrantPermits gives a permit to each of so many at once, when one lets go who had them
// all: every replica stands still for that long.
func BenchmarkGrantPermits(b *testing.B) {
	for _, permits := range []uint64{100, 1000, command.MaxPermits} {
		b.Run(fmt.Sprint(permits), func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				l := newLoad(b)
				l.m.sessions.limit.Outstanding = 1 << 20
				id := l.open(1)[0]
				l.add(command.Cmd{Session: id, Seq: 1, Floor: 1, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceSemaphore, Name: "s", Permits: permits, Limit: permits})
				for seq := range permits {
					l.add(command.Cmd{Session: id, Seq: 2 + seq, Floor: 1, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceSemaphore, Name: "s", Permits: 1, Limit: permits})
				}
				l.apply(l.entry())
				l.add(command.Cmd{Session: id, Seq: 2 + permits, Floor: 1, Op: command.OpRelease}, &command.Release{Space: command.SpaceSemaphore, Name: "s", Target: 1, Token: 1})
				last := l.entry()
				b.StartTimer()
				if n := len(l.apply(last).Events); n != int(permits) {
					b.Fatal(n, "were granted")
				}
			}
		})
	}
}

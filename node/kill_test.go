//go:build unix

package node_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testnode/remote"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var (
	kills    = flag.Int("kills", testsize.Pick(12, 40), "how many processes TestProcessesThatAreKilledLoseNothingAcknowledged kills")
	killSeed = flag.Uint64("kills.seed", 1, "whom it kills and when")
)

const (
	writers = 4   // in each process
	slots   = 200 // keys of a writer, which it writes in turn
)

// register is a key with one writer, whose values grow: what may be read of it lies
// between the last value that was acknowledged and the last that was tried.
type register struct{ acked, tried atomic.Int64 }

// balance counts what was acknowledged, and what may have been carried out besides.
type balance struct{ sure, maybe atomic.Int64 }

func (b *balance) note(answer string) string {
	switch {
	case strings.HasPrefix(answer, "ok"):
		b.sure.Add(1)
	case answer == "unknown":
		b.maybe.Add(1)
	}
	return answer
}

func (b *balance) settle(t *testing.T, what string, got int64) {
	require.Positive(t, b.sure.Load(), "no %s was acknowledged", what)
	require.GreaterOrEqual(t, got, b.sure.Load(), "an acknowledged %s is lost", what)
	require.LessOrEqual(t, got, b.sure.Load()+b.maybe.Load(), "a %s counts twice", what)
}

// books are what the processes were told, and what they answered.
type books struct {
	t   *testing.T
	all []*remote.Node

	registers   [][slots]register // of each writer
	added, sent balance
	token       atomic.Uint64 // highest that was given out
	acks        atomic.Int64
	reads       atomic.Int64
	stop        context.Context // ends with the load
	wg          sync.WaitGroup
}

// repeat does step again and again, and waits a little when nobody is there.
func (l *books) repeat(step func(k int64) string) {
	l.wg.Go(func() {
		for k := int64(1); ; k++ {
			if l.stop.Err() != nil {
				return
			}
			switch answer := step(k); {
			case strings.HasPrefix(answer, "ok"):
				l.acks.Add(1)
			case strings.HasPrefix(answer, "fail"):
				time.Sleep(10 * time.Millisecond)
			}
		}
	})
}

func (l *books) load() {
	for i, p := range l.all {
		for w := range writers {
			mine := &l.registers[i*writers+w]
			l.repeat(func(k int64) string {
				r := &mine[k%slots]
				r.tried.Store(k)
				answer := p.Ask("put %d/%d/%d %d", i, w, k%slots, k)
				if answer == "ok" {
					r.acked.Store(k)
				}
				return answer
			})
		}
		l.repeat(func(int64) string { return l.added.note(p.Ask("add c")) })
		l.repeat(func(int64) string { return l.sent.note(p.Ask("submit q")) })
		l.repeat(func(int64) string {
			before := l.token.Load()
			answer := p.Ask("lock m")
			if strings.HasPrefix(answer, "ok") {
				l.granted(before, answer)
				p.Ask("unlock")
			}
			return answer
		})
		l.wg.Go(func() { l.nurse(p) })
		l.repeat(func(int64) string {
			return l.read(p, rand.IntN(len(l.registers)), rand.IntN(slots))
		})
	}
}

// nurse looks after a process: that its log is intact after a kill is promised, too.
func (l *books) nurse(p *remote.Node) {
	for {
		select {
		case <-l.stop.Done():
			return
		case <-time.After(100 * time.Millisecond):
		}
		if answer := p.Ask("health"); strings.HasPrefix(answer, "fail ") {
			l.t.Errorf("%s has ended its replica: %s", p.Name, answer)
			return
		}
	}
}

// granted judges a token: above all that were given out before it was asked for (L2).
func (l *books) granted(before uint64, answer string) {
	got, err := strconv.ParseUint(strings.TrimPrefix(answer, "ok "), 10, 64)
	if err != nil || got <= before {
		l.t.Errorf("a lock was granted with %q after token %d", answer, before)
	}
	for {
		was := l.token.Load()
		if got == was {
			l.t.Errorf("token %d was given out twice", got)
		}
		if got <= was || l.token.CompareAndSwap(was, got) {
			return
		}
	}
}

// read judges a linearizable read (P1, W1).
func (l *books) read(p *remote.Node, writer, slot int) string {
	r := &l.registers[writer][slot]
	least := r.acked.Load()
	answer := p.Ask("get %d/%d/%d", writer/writers, writer%writers, slot)
	if value, ok := strings.CutPrefix(answer, "ok"); ok {
		l.reads.Add(1)
		got, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64) // none is 0
		if most := r.tried.Load(); got < least || got > most {
			l.t.Errorf("%d/%d/%d is %d: %d was acknowledged, %d was tried", writer/writers, writer%writers, slot, got, least, most)
		}
	}
	return answer
}

// await waits for so many acknowledgements: the kills are to hit processes at work.
func (l *books) await(more int64) {
	goal := l.acks.Load() + more
	for end := time.Now().Add(3 * time.Minute); l.acks.Load() < goal && !l.t.Failed(); time.Sleep(time.Millisecond) {
		require.True(l.t, time.Now().Before(end), "nothing is acknowledged any more")
	}
}

// Half a thousand kills, in about eight minutes:
//
//	go test ./node -run KilledLoseNothing -timeout 30m -v -kills 500
func TestProcessesThatAreKilledLoseNothingAcknowledged(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	rng := rand.New(rand.NewPCG(*killSeed, 2))
	ctx, cancel := context.WithCancel(t.Context())
	l := &books{t: t, all: processes(t, 3), registers: make([][slots]register, 3*writers), stop: ctx}
	t.Cleanup(l.wg.Wait) // before the processes are killed: the context of a test ends first
	for _, p := range l.all {
		require.Equal(t, "ok", p.Ask("put warm up"))
	}
	l.load()
	began, rounds, together := time.Now(), 0, [4]int{}
	for killed := 0; killed < *kills && !t.Failed(); rounds++ {
		if rng.IntN(4) > 0 { // else whoever is just coming back is hit
			l.await(int64(20 + rng.IntN(200)))
		}
		time.Sleep(time.Duration(rng.IntN(30_000)) * time.Microsecond)
		victims := rng.Perm(3)[:min(1+rng.IntN(3), *kills-killed)]
		var wg sync.WaitGroup
		for _, i := range victims {
			wg.Go(l.all[i].Kill)
		}
		wg.Wait()
		killed += len(victims)
		together[len(victims)]++
		time.Sleep(time.Duration(rng.IntN(60)) * time.Millisecond)
		for _, i := range victims {
			l.all[i].Start()
		}
	}
	cancel()
	l.wg.Wait()
	l.settled()
	t.Logf("%d kills in %d rounds (one at once %d, two %d, three %d) in %v: %d acknowledged, %d reads, %d of %d additions unknown, token %d",
		*kills, rounds, together[1], together[2], together[3], time.Since(began).Round(time.Second), l.acks.Load(), l.reads.Load(),
		l.added.maybe.Load(), l.added.sure.Load()+l.added.maybe.Load(), l.token.Load())
	t.Logf("%d tasks submitted, %d unknown", l.sent.sure.Load(), l.sent.maybe.Load())
}

// settled judges the state that is left, at each node.
func (l *books) settled() {
	var wg sync.WaitGroup
	for i, p := range l.all {
		l.added.settle(l.t, "addition", int64(token(l.t, p.Ask("counter c"))))
		l.sent.settle(l.t, "task", int64(token(l.t, p.Ask("tasks q"))))
		for w := range l.registers {
			wg.Go(func() {
				for s := i; s < slots; s += len(l.all) {
					if answer := l.read(p, w, s); !strings.HasPrefix(answer, "ok") {
						l.t.Errorf("register %d/%d cannot be read: %s", w, s, answer)
					}
				}
			})
		}
	}
	wg.Wait()
}

// BenchmarkKilledWorker is kill -9 of a process that has a task under a lease of 3 s, until the
// task starts in another process. One op is one kill: of a process that follows, or of the one
// that leads the cluster.
func BenchmarkKilledWorker(b *testing.B) {
	for _, role := range []string{"follows", "leads"} {
		b.Run(role, func(b *testing.B) { killWorkers(b, role == "leads") })
	}
}

func killWorkers(b *testing.B, leads bool) {
	all := processes(b, 3)
	var took sample
	for round := 0; len(took) < b.N; round++ {
		lost, heir := all[round%3], all[(round+1)%3]
		queue := fmt.Sprint("q", round)
		held := make(chan string, 1)
		go func() { held <- lost.Ask("work %s", queue) }()
		require.Contains(b, heir.Ask("submit %s", queue), "ok")
		if leader := <-held; (leader == "ok "+lost.Name) != leads {
			continue
		}
		next := make(chan string, 1)
		go func() { next <- heir.Ask("work %s", queue) }()
		began := time.Now()
		lost.Kill()
		require.Contains(b, <-next, "ok")
		took = append(took, time.Since(began))
		lost.Start()
	}
	took.report(b, "redelivered")
}

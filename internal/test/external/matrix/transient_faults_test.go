package matrix

import (
	"context"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/clatter-go/clatter/internal/vfs"
)

// A fault draws its extent, and returns a function that injects it and returns when it has passed.
type fault func() (description string, inject func())

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (r *trial) seconds(least, most int) time.Duration {
	return time.Duration(least+r.random.IntN(most-least+1)) * time.Second
}

// victims draws all hosts at home in half of the cases, and otherwise one or two.
func (r *trial) victims() (hosts []*host, names string) {
	for _, i := range r.random.Perm(3)[:oneOf(r.random, 1, 2, 3, 3)] {
		hosts, names = append(hosts, r.home()[i]), names+" "+r.home()[i].name
	}
	return hosts, names
}

// injectFaults injects every kind of fault, and repeats it. Those of the hosts take turns, and the
// others overlap with them.
func (r *trial) injectFaults() {
	var wg sync.WaitGroup
	wg.Go(r.series(4, r.partition, r.pauseHosts, r.slowDisks))
	wg.Go(r.series(2, r.stallHandlers))
	wg.Go(r.series(2, r.removeStore))
	wg.Wait()
}

// series draws everything before it returns, so that the scheduler cannot change the faults of a seed.
func (r *trial) series(maxRepeats int, kinds ...fault) func() {
	var steps []func()
	for _, i := range r.random.Perm(len(kinds)) {
		description, inject := kinds[i]()
		for range 1 + r.random.IntN(maxRepeats) {
			gap := r.seconds(5, 25)
			steps = append(steps, func() {
				elapse(gap)
				r.t.Log(time.Now().UTC().Format(time.TimeOnly), description)
				inject()
			})
		}
	}
	return func() {
		for _, step := range steps {
			step()
		}
	}
}

func (r *trial) partition() (string, func()) {
	hosts, names := r.victims()
	d := r.seconds(10, 60)
	return "partition for " + d.String() + ":" + names, func() {
		for _, h := range hosts {
			r.network.Isolate(h.addr())
			r.network.Isolate(h.gatewayAddr())
		}
		elapse(d)
		r.network.Heal()
	}
}

func (r *trial) pauseHosts() (string, func()) {
	hosts, names := r.victims()
	d := r.seconds(1, 25)
	return "pause for " + d.String() + ":" + names, func() {
		for _, h := range hosts {
			r.network.Hold(h.addr(), d)
			r.network.Hold(h.gatewayAddr(), d)
		}
		elapse(d)
	}
}

// slowDisks also checks that writes continue meanwhile.
func (r *trial) slowDisks() (string, func()) {
	hosts, names := r.victims()
	d, delay := r.seconds(40, 60), r.seconds(3, 20)/10
	return "fsync of " + delay.String() + " for " + d.String() + ":" + names, func() {
		for _, h := range hosts {
			h.disk.Fault(func(op vfs.Op) error {
				if op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir {
					elapse(delay)
				}
				return nil
			})
			defer h.disk.Fault(nil)
		}
		ctx, cancel := context.WithTimeout(r.t.Context(), d)
		defer cancel()
		writes := 0
		for pause(ctx, time.Second) == nil {
			if errOf(r.core.node.KV("").Put(ctx, "slow", nil)) == nil {
				writes++
			}
		}
		if writes < 3 {
			r.t.Errorf("%d writes in %v with an fsync of %v", writes, d, delay)
		}
	}
}

func (r *trial) stallHandlers() (string, func()) {
	d := r.seconds(30, 180)
	return "stalled dependency for " + d.String(), func() { r.dependency.stall(d) }
}

func (r *trial) removeStore() (string, func()) {
	d := r.seconds(30, 150)
	return "no backup store for " + d.String(), func() {
		assert.NoError(r.t, os.Rename(r.backupDir, r.backupDir+".absent"))
		elapse(d)
		assert.NoError(r.t, os.Rename(r.backupDir+".absent", r.backupDir))
	}
}

// bootWithWrongClocks runs the cluster with wrong clocks, and returns the true time afterwards. A bubble
// has one clock for wall time and timers, so only a restart can set it. A clock that is ahead cannot
// be told from an outage, and is therefore ahead by less than any retention.
func (r *trial) bootWithWrongClocks(t *testing.T, now time.Time) time.Time {
	const day = 24 * time.Hour
	for range 1 + r.random.IntN(2) {
		offset := oneOf(r.random, clockStep, -clockStep, -40*day, -400*day)
		minutes := oneOf(r.random, 1, 1, 2, 65) // after an hour, the cluster takes a slow clock as correct
		t.Logf("clocks off by %v for %d min", offset, minutes)
		now = r.bootAt(t, now.Add(offset), func() {
			for range minutes {
				r.work(time.Minute)
				r.must(errOf(r.core.node.KV("").Put(r.ctx(), "clock", nil)))
			}
		}).Add(-offset)
	}
	return now
}

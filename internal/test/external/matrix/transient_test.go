package matrix

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/aged"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

var (
	firstSeed = flag.Int("transient.first", 1, "the first seed of the transient faults")
	seedCount = flag.Int("transient.seeds", 1, "the number of seeds")
	rowNames  = flag.String("transient.rows", "^(locks|keys|queues|backups)$", "a regular expression for the rows that run under the transient faults")
)

const (
	recoveryTime     = 15 * time.Second // until all workers are busy again
	throughputWindow = 30 * time.Second
)

// A trial runs many rows on one cluster, under the transient faults of one seed.
type trial struct {
	*cell
	random     *rand.Rand
	rows       []*cell // they share the hosts, and have a verdict each
	dependency dependency
}

func TestTransientFaultsLeaveNoDamage(t *testing.T) {
	testsize.Large(t)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(2 << 30)) // three aged replicas need more than a cell
	backup, records := agedBackup(t)
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		t.Run(fmt.Sprint("seed_", seed), func(t *testing.T) {
			r := &trial{random: rand.New(rand.NewPCG(uint64(seed), 0))}
			backupInterval := 20 * time.Minute // until the rows start, because backups of this state are expensive
			r.cell = newCell(t, feature{name: "cluster", backups: true}, condition{
				allVote:   true,
				configure: func(_ *cell, cfg *node.Config) { cfg.Backups.Interval = backupInterval },
			})
			defer r.reportRows(t) // a bubble that has failed ends the test
			now := r.bootAt(t, aged.Written, func() { r.restore(backup) })
			now = r.bootWithWrongClocks(t, now)
			backupInterval, r.feature.twoSites = time.Minute, true
			r.bootAt(t, now, func() {
				r.run()
				assert.NoError(r.t, records.In(r.records()), "the aged state has changed")
			})
		})
	}
}

// bootAt starts all nodes with their clocks at the given time, calls f and closes them. It returns
// what their clocks show then.
func (r *trial) bootAt(t *testing.T, clock time.Time, f func()) (end time.Time) {
	r.inBubble(t, func() {
		time.Sleep(time.Until(clock))
		r.startAll()
		f()
		r.closeAll()
		end = time.Now()
	})
	return end
}

// elapse lets fake time pass. Unlike cell.work, it can return in any phase of a step.
func elapse(d time.Duration) { time.Sleep(d) }

func (r *trial) run() {
	checks := []func(){
		r.startLongTasks("durable", workqueue.Durable), r.startLongTasks("volatile", workqueue.Volatile),
		r.startDependentTasks(), r.keepDeadTasks(), r.checkNodes,
	}
	r.startRows()
	before := r.throughput()
	for _, row := range r.rows {
		// A node that is cut off has an old replica, and the other rows overrun the history of its watches.
		row.allow(slices.Concat(timeouts, lostLeases, []error{consensus.ErrStale, consensus.ErrCompacted})...)
		row.disturbed.Store(true)
	}

	r.injectFaults()

	elapse(recoveryTime)
	for _, row := range r.rows {
		row.disturbed.Store(false)
	}
	for _, check := range checks {
		check()
	}
	for i, after := range r.throughput() {
		r.rows[i].check("throughput", after >= before[i]*3/4, "%d steps in %v, and %d before the faults", after, throughputWindow, before[i])
	}
	for _, row := range r.rows {
		row.settle()
	}
}

func (r *trial) startRows() {
	chosen, err := regexp.Compile(*rowNames)
	r.must(err)
	for i, f := range features {
		if !chosen.MatchString(f.name) {
			continue
		}
		row := *r.cell
		row.feature, row.verdict = f, newVerdict()
		row.manyQueues = true
		r.rows = append(r.rows, &row)
		start := f.workload(fmt.Sprintf("app/%03d", i))
		for _, h := range row.apps() {
			row.launch(h, start)
		}
	}
}

// throughput waits until every row makes progress, and then counts the successful steps of each.
func (r *trial) throughput() []int64 {
	steps := make([]int64, len(r.rows))
	r.must(together(len(r.rows), func(i int) error {
		row := r.rows[i]
		row.awaitProgress()
		before := row.successes.Load()
		r.work(throughputWindow)
		steps[i] = row.successes.Load() - before
		return nil
	}))
	return steps
}

func (r *trial) checkNodes() {
	for _, h := range r.hosts() {
		status, err := h.node.Status(r.ctx())
		assert.NoError(r.t, err, "%s has closed", h.name)
		assert.NoError(r.t, status.Err, "the replica of %s has stopped", h.name)
		assert.Contains(r.t, status.Voters, h.name, "%s has lost its vote", h.name)
	}
}

func (r *trial) reportRows(t *testing.T) {
	for _, row := range append(r.rows, r.cell) {
		for promise, evidence := range row.broken {
			t.Errorf("row %s breaks the promise %q: %s", row.feature.name, promise, evidence)
		}
	}
}

package modeltest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/workqueue"
)

// tenantJob is the payload of a tenant's task.
type tenantJob struct {
	Key    string
	Number int
	Tick   bool
	Fails  bool
	Result int // bytes
	Filler []byte
}

// habit is one thing that a noisy tenant does.
type habit string

const (
	sendsLargeTasks habit = "large tasks"
	failsAlways     habit = "failures"
	pauses          habit = "pauses"
	changesItsCap   habit = "caps"
	usesLabels      habit = "labels"
	hasSchedules    habit = "schedules"
	keepsResults    habit = "results"
	deletesItself   habit = "DeleteKey"
)

var habits = []habit{sendsLargeTasks, failsAlways, pauses, changesItsCap, usesLabels, hasSchedules, keepsResults, deletesItself}

// tenantLabels are those of the workers.
var tenantLabels = map[string]string{"a": "1", "b": "1", "c": "1", "d": "1"}

// noisyTenant floods a queue, and has some habits besides.
type noisyTenant struct {
	key       string
	ownQueue  bool // it is not in the quiet tenant's queue
	habits    []habit
	seed      uint64
	batchSize int
}

// tenantPlan is what one seed decides.
type tenantPlan struct {
	nodes  int
	config workqueue.Config
	noisy  []noisyTenant
}

func (p *tenantPlan) String() string {
	c := &p.config
	return fmt.Sprintf("%d nodes, MaxReady %d, MaxReadyPerKey %d, ConcurrencyPerKey %d, %+v",
		p.nodes, c.MaxReady, c.MaxReadyPerKey, c.ConcurrencyPerKey, p.noisy)
}

func drawTenantPlan(seed uint64) tenantPlan {
	r := rand.New(rand.NewPCG(seed, 1))
	p := tenantPlan{nodes: 1 + r.IntN(4)/3}
	if r.IntN(3) == 0 { // a MaxReady that the program sets is shared, so it has to exceed the sum of the caps
		p.config.MaxReadyPerKey, p.config.MaxReady = 2*quietBurst, 8*quietBurst
	}
	if r.IntN(4) == 0 {
		p.config.ConcurrencyPerKey = 2
	}

	for i := range 1 + r.IntN(2) {
		n := noisyTenant{key: fmt.Sprint("noisy", i), ownQueue: r.IntN(5) == 0, seed: r.Uint64(), batchSize: 20 + r.IntN(10)}
		for _, h := range habits {
			if r.IntN(2) == 0 && (h != deletesItself || r.IntN(2) == 0) {
				n.habits = append(n.habits, h)
			}
		}
		p.noisy = append(p.noisy, n)
	}
	return p
}

func (n *noisyTenant) has(h habit) bool { return slices.Contains(n.habits, h) }

// run makes noise until ctx ends. It returns the first error that is no refusal.
func (n *noisyTenant) run(ctx context.Context, q *workqueue.Queue[tenantJob]) error {
	r := rand.New(rand.NewPCG(n.seed, 0))
	job := tenantJob{Key: n.key, Fails: n.has(failsAlways)}
	if n.has(sendsLargeTasks) {
		job.Filler = make([]byte, 24<<10)
	}
	if n.has(keepsResults) {
		job.Result = 32 << 10
	}

	for wait.Sleep(ctx, 80*time.Millisecond) {
		_, err := q.SubmitSlice(ctx, slices.Repeat([]tenantJob{job}, n.batchSize), n.options(r)...)
		if err != nil && n.has(sendsLargeTasks) { // sending them in vain would take most of the test's time
			wait.Sleep(ctx, 500*time.Millisecond)
		}
		for _, err := range []error{err, n.control(ctx, r, q, job)} {
			refused := errors.Is(err, workqueue.ErrFull) || errors.Is(err, consensus.ErrOverloaded)
			if err != nil && !refused && ctx.Err() == nil {
				return err
			}
		}
	}
	return nil
}

func (n *noisyTenant) options(r *rand.Rand) []workqueue.TaskOption {
	opts := []workqueue.TaskOption{workqueue.FairKey(n.key)}
	needs := map[string]string{}
	for _, name := range []string{"a", "b", "c", "d"} {
		if n.has(usesLabels) && r.IntN(2) == 0 {
			needs[name] = tenantLabels[name]
		}
	}
	if len(needs) > 0 {
		opts = append(opts, workqueue.Affinity(needs, true))
	}
	return opts
}

// control sometimes makes a call other than a submit.
func (n *noisyTenant) control(ctx context.Context, r *rand.Rand, q *workqueue.Queue[tenantJob], job tenantJob) error {
	switch draw := r.IntN(100); {
	case draw < 3 && n.has(pauses):
		return q.PauseKey(ctx, n.key, time.Duration(1+r.IntN(15))*time.Second)
	case draw == 3 && n.has(pauses):
		return q.ResumeKey(ctx, n.key)
	case draw == 4 && n.has(deletesItself):
		return q.DeleteKey(ctx, n.key)
	case draw >= 90 && n.has(changesItsCap):
		return q.OverrideKey(ctx, n.key, workqueue.Overrides{MaxReadyPerKey: 1 + r.IntN(2*quietBurst)})
	case draw >= 70 && draw < 90 && n.has(hasSchedules):
		every := workqueue.Every(time.Duration(1+r.IntN(10)) * 100 * time.Millisecond)
		return q.PutCron(ctx, fmt.Sprint(n.key, "/", r.IntN(20)), every, job, workqueue.RunAll, n.options(r)...)
	}
	return nil
}

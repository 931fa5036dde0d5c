package matrix

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clatter-go/clatter/internal/test/kit/lagtest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// patience is how long a workload may take to recover. Schedules and services may need a minute.
const patience = 75 * time.Second

// A cell runs one feature under one condition. The operator works on core, which is also the
// gateway, and the application on a and b. far is a cluster of its own.
type cell struct {
	*verdict
	t          *testing.T
	feature    feature
	condition  condition
	network    *memnet.Net
	programs   []program
	backupDir  string
	policyFile string

	core, a, b, far *host
}

func newCell(t *testing.T, f feature, cond condition) *cell {
	c := &cell{
		verdict: newVerdict(), feature: f, condition: cond,
		core: newHost("core", "127.0.0.1"), a: newHost("app-a", "127.0.0.2"), b: newHost("app-b", "127.0.0.3"), far: newHost("far", "127.0.1.1"),
	}
	if f.backups {
		c.backupDir = t.TempDir()
	}
	if cond.late {
		for _, h := range c.home() {
			h.load = &lagtest.Load{}
		}
	}
	return c
}

// runCell runs one row under one column, and returns the promises that it tested and broke.
func runCell(t *testing.T, f feature, cond condition) *verdict {
	c := newCell(t, f, cond)
	if cond.earlier != nil {
		c.inBubble(t, func() { cond.earlier(c) })
	}
	c.inBubble(t, func() {
		cond.run(c)
		c.awaitProgress()
		c.settle()
	})
	return c.verdict
}

func (c *cell) inBubble(t *testing.T, f func()) {
	synctest.Test(t, func(t *testing.T) {
		c.t, c.network = t, memnet.New(1)
		c.network.SetAll(fastLink)
		defer time.Sleep(time.Minute) // the timers of libraries must end before the bubble
		defer c.closeAll()
		f()
	})
}

// addNames starts the workload under n more names.
func (c *cell) addNames(n int) {
	for range n {
		p := c.feature.workload(fmt.Sprintf("app/%03d", len(c.programs)))
		c.programs = append(c.programs, p)
		for _, h := range c.apps() {
			c.launch(h, p)
		}
	}
}

func (c *cell) launch(h *host, start program) {
	p := &process{Node: h.node, verdict: c.verdict, ctx: h.ctx, boot: h.boot, remote: c.far.latest.Load, backupDir: c.backupDir}
	if c.feature.inbound {
		p.remote = c.core.latest.Load
	}
	h.processes = append(h.processes, p)
	// The nodes act at different times, so that the scheduler does not decide which is first.
	offset := time.Duration(1+slices.Index(c.apps(), h)) * 130 * time.Millisecond
	p.random = rand.New(rand.NewPCG(*webSeed, uint64(offset)+uint64(len(h.processes))))
	h.steps.Go(func() { p.run(p.boot.stepping, start, offset) })
}

// warmUp starts the workload under one name, and returns in the middle of a step once it works.
func (c *cell) warmUp() {
	c.addNames(1)
	c.awaitProgress()
	c.work(0)
}

// work lets the workload run for at least d, and returns in the middle of a step.
func (c *cell) work(d time.Duration) {
	time.Sleep(d)
	time.Sleep(untilPhase(530 * time.Millisecond))
}

func (c *cell) awaitProgress() {
	err := c.progress(patience)
	c.check("progress", err == nil, "%v", err)
}

// progress waits for at most d until a new step of every process has succeeded.
func (c *cell) progress(d time.Duration) (err error) {
	since, deadline := c.stamp(), time.Now().Add(d)
	for _, h := range c.apps() {
		for _, p := range h.processes {
			if p.verdict == c.verdict { // cells may share their hosts
				err = cmp.Or(err, poll(deadline, func() error { return p.succeededSince(since) }))
			}
		}
	}
	return err
}

// settle ends the steps and tests what they expect. Workers and watchers keep running.
func (c *cell) settle() {
	for _, h := range c.apps() {
		h.endSteps()
	}
	for _, h := range c.apps() {
		h.steps.Wait()
	}
	for promise, err := range c.unmet(c.due(), patience) {
		c.check(promise, false, "%v", err)
	}
}

// unmet waits for at most d until the expectations are met, and returns the others by promise.
func (c *cell) unmet(all []expectation, d time.Duration) map[string]error {
	failed, deadline := map[string]error{}, time.Now().Add(d)
	for _, e := range all {
		err := poll(deadline, func() error {
			ctx, cancel := context.WithTimeout(c.t.Context(), callTimeout)
			defer cancel()
			if c.feature.inbound {
				return e.test(ctx, c.far.node)
			}
			return e.test(ctx, c.core.node)
		})
		if err != nil {
			failed[e.promise] = err
		}
	}
	return failed
}

func poll(deadline time.Time, test func() error) error {
	err := test()
	for ; err != nil && time.Now().Before(deadline); err = test() {
		time.Sleep(period / 4)
	}
	return err
}

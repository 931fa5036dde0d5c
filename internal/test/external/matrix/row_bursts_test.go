package matrix

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

// In these rows each value is small, and only the library can make a large command of them.
func init() {
	row(feature{
		name:     "task_bursts",
		packages: []string{"workqueue"},
		workload: submitBurst,
		detail:   true,
		promises: promises{
			"lease": "A burst of small tasks costs the node no session.",
		},
	})
	siteRow(feature{name: "mirror_bursts", promises: promises{
		"lease":      "Mirroring a burst of small values costs the node no session.",
		"catches-up": "A mirror catches up once the keys of the source fit into the store.",
	}}, mirrorBurst)
}

const burstCalls, burstBytes = 48, 32 << 10

// burst returns a step that keeps a session, and calls f on one node in the third step of the first name.
func burst(p *process, name string, steps *tally, f step) (step, error) {
	s, err := p.Session(p.ctx, 10*time.Second)
	if err != nil {
		return nil, err
	}
	p.boot.running.Go(func() {
		<-s.Context().Done()
		p.check("lease", p.stopping() || p.mayRepeat(), "%s: %v", p.Name(), context.Cause(s.Context()))
	})
	return func(ctx context.Context, c *call) error {
		if p.Name() == "app-b" || !strings.HasSuffix(name, "/000") || steps.add(name) != 3 {
			return nil
		}
		return f(ctx, c)
	}, nil
}

func submitBurst(name string) program {
	var steps tally
	return func(p *process) (step, error) {
		q, err := workqueue.Open[[]byte](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		work(p, q, 8, func(_ context.Context, t *workqueue.Task[[]byte]) error { return t.SetResult(t.Payload) })
		return burst(p, name, &steps, func(ctx context.Context, _ *call) error {
			return together(burstCalls, func(i int) error {
				return cmp.Or(pause(ctx, time.Duration(i)*time.Millisecond), errOf(q.Submit(ctx, make([]byte, burstBytes))))
			})
		})
	}
}

func mirrorBurst(name string) program {
	from, to := name+"/source/", name+"/copy/"
	var steps tally
	return func(p *process) (step, error) {
		if p.Name() != "app-b" {
			p.loop(func(ctx context.Context) error { return p.site("far").Mirror(ctx, from, to) })
		}
		return burst(p, name, &steps, func(ctx context.Context, c *call) error {
			store := p.remote().KV(from)
			written := together(burstCalls, func(i int) error { return errOf(store.Put(ctx, strconv.Itoa(i), make([]byte, burstBytes))) })
			deleted := together(burstCalls, func(i int) error { return errOf(store.Delete(ctx, strconv.Itoa(i))) })
			if err := cmp.Or(written, deleted, errOf(store.Put(ctx, "end", nil))); err != nil {
				return err
			}
			c.eventually("catches-up", isPresent(to+"end"))
			return nil
		})
	}
}

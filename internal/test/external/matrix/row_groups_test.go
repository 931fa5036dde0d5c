package matrix

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "groups",
		packages: []string{"workqueue"},
		workload: useGroups,
		drains:   "final-runs",
		promises: promises{
			"final-runs": "The final task of a closed group runs, whether the members have failed or not.",
			"final-last": "The final task starts after every member has ended.",
			"final-once": "The final task runs once.",
		},
	})
}

func useGroups(name string) program {
	var finals, members tally
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error {
			return q.Handle(ctx, func(ctx context.Context, t *workqueue.Task[string]) error {
				if group, ok := strings.CutPrefix(t.Payload, "member of "); ok {
					members.add(group)
					return workqueue.Dead(errors.New("failed"))
				}
				p.check("final-once", finals.add(t.Payload) == 1 || p.mayRepeat(), "group %s", t.Payload)
				g, err := q.GroupInfo(ctx, t.ID)
				p.check("final-last", err != nil || g.Pending == 0 && members.get(t.Payload) >= g.Total || p.mayRepeat(), "%+v", g)
				return nil
			}, workqueue.Workers{N: 2})
		})
		return func(ctx context.Context, c *call) error {
			g, err := q.OpenGroup(ctx, c.id)
			if err != nil {
				return err
			}
			for i := range 2 {
				err = cmp.Or(err, errOf(q.Submit(ctx, "member of "+c.id, workqueue.InGroup(g), workqueue.Delay(time.Duration(i)*time.Second))))
			}
			closing := p.frees(q.CloseGroup(ctx, g.ID))
			if closing == nil {
				c.eventually("final-runs", finals.has(c.id))
			}
			if c.undone() {
				return errNotYet
			}
			return cmp.Or(err, closing)
		}, nil
	}
}

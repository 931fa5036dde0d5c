package matrix

import (
	"cmp"
	"context"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:        "announcements",
		whenFull:    goesOn,
		packages:    []string{"consensus/election"},
		workload:    useAnnouncements,
		detail:      true,
		interrupted: true,
		promises: promises{
			"no-growth": "Overwriting a value with one that is no larger is not refused for its size.",
			"stays":     "A leader stays in office while its session lasts.",
		},
	})
}

func useAnnouncements(name string) program {
	return func(p *process) (step, error) {
		e := p.Election(name + "/" + p.Name())
		var l *election.Leadership
		return func(ctx context.Context, c *call) error {
			if !l.IsLeader() {
				c.check("stays", l == nil || c.mayRepeat() || p.stopping(), "%v", context.Cause(l.Context()))
				var err error
				l, err = e.Campaign(ctx, []byte("starting"), election.WithTTL(10*time.Second))
				return err
			}
			err := l.Announce(ctx, []byte("ready"))
			c.check("no-growth", !refusedBy(err, node.LimitMemoryBytes, node.LimitHoldBytes), "%v", err)
			return cmp.Or(err, l.Confirm(ctx))
		}, nil
	}
}

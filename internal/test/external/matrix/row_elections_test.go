package matrix

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
)

var electionPromises = promises{
	"exclusive": "A leader's context ends before another node leads.",
	"tokens":    "Epochs only increase.",
	"observed":  "Observe reports the leaders in order.",
}

func init() {
	row(feature{
		name:        "elections",
		whenFull:    goesOn,
		packages:    []string{"consensus/election"},
		workload:    useElections,
		interrupted: true,
		promises:    electionPromises,
	})
}

func useElections(name string) program {
	var job resource
	return func(p *process) (step, error) {
		e := p.Election(name)
		p.loop(func(ctx context.Context) error {
			return e.Keep(ctx, func(ctx context.Context, l *election.Leadership) error {
				if err := l.Announce(ctx, []byte(p.Name())); err != nil {
					return err
				}
				return job.use(ctx, p, l.Epoch(), time.Hour)
			})
		})
		var seen atomic.Uint64
		p.loop(func(ctx context.Context) error {
			for l, err := range e.Observe(ctx) {
				if err != nil {
					return err
				}
				if !l.Vacant {
					last := seen.Swap(uint64(l.Epoch))
					p.check("observed", uint64(l.Epoch) >= last, "epoch %d follows %d", l.Epoch, last)
				}
			}
			return errors.New("the observer ended without an error")
		})
		return func(ctx context.Context, c *call) error {
			l, err := e.Leader(ctx)
			agreed := err == nil && string(l.Value) == l.Node && uint64(l.Epoch) == seen.Load()
			return cmp.Or(except(err, election.ErrNoLeader), want(agreed, "leader %+v, observed epoch %d", l, seen.Load()))
		}, nil
	}
}

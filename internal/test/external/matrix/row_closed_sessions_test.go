package matrix

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "closed_sessions",
		whenFull: goesOn,
		packages: []string{"node"},
		workload: useClosedSessions,
		detail:   true,
		grants:   []node.Role{{Admin: true}},
		promises: promises{
			"told": "The owner of a session that an operator closes gets an EndedError.",
		},
	})
}

func useClosedSessions(string) program {
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			s, err := p.Session(ctx, 10*time.Second)
			if err != nil {
				return err
			}
			err = cmp.Or(pause(ctx, workTime), p.frees(p.Admin().CloseSession(ctx, s.ID(), "stuck")))
			if err == nil {
				cause := pause(s.Context(), s.TTL())
				c.check("told", errors.As(cause, new(*session.EndedError)) || c.excuses(cause), "the session ended with %v", cause)
			}
			return cmp.Or(except(err, session.ErrNotFound), p.frees(s.Close(ctx)))
		}, nil
	}
}

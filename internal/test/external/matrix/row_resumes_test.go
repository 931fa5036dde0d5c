package matrix

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
)

func init() {
	row(feature{
		name:     "resumes",
		whenFull: goesOn,
		packages: []string{"consensus/session"},
		workload: useResumes,
		detail:   true,
		promises: promises{
			"kept":      "A session that is resumed within its TTL returns its locks at once.",
			"in-time":   "A session that is resumed at once after Suspend has not expired.",
			"exclusive": "A holder's context ends before the next holder is granted the lock.",
			"tokens":    "A resumed lock has a new token.",
		},
	})
}

func useResumes(name string) program {
	return func(p *process) (step, error) {
		var shard resource
		var s *session.Session // holds mutex
		mutex := p.Mutex(name + "/" + p.Name())
		return func(ctx context.Context, c *call) error {
			var err error
			held := s.Valid()
			if held {
				if err := s.Suspend(ctx); err != nil {
					return err
				}
				s, err = p.Resume(ctx, s.ID(), s.Secret())
				if errors.Is(err, session.ErrNotFound) {
					c.check("in-time", c.mayRepeat(), "%v", err)
					return errNotYet
				}
			} else {
				s, err = p.Session(ctx, 10*time.Second)
			}
			if err != nil {
				return err
			}
			h, err := mutex.TryLock(ctx, lock.WithSession(s), lock.WithOwner("shard"))
			if err != nil {
				c.check("kept", !held || c.mayRepeat() || p.stopping() || abandoned(ctx), "%v", err)
				return cmp.Or(except(err, lock.ErrLocked), s.Close(ctx), errNotYet)
			}
			return shard.use(h.Context(), p, h.Token(), workTime)
		}, nil
	}
}

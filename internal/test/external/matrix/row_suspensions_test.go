package matrix

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
)

func init() {
	row(feature{
		name:     "suspensions",
		whenFull: updates,
		packages: []string{"consensus/session"},
		workload: useSuspensions,
		detail:   true,
		promises: promises{
			"kept":   "A suspended session keeps its lock and its ephemeral key across Leave and a restart.",
			"tokens": "A resumed lock has a new token.",
		},
	})
}

func useSuspensions(name string) program {
	var saved sync.Map // by node: the suspended session, for its ID and secret
	return func(p *process) (step, error) {
		own := name + "/" + p.Name()
		var last lock.Token
		open := func(ctx context.Context) (*session.Session, error) {
			if v, ok := saved.LoadAndDelete(own); ok {
				old := v.(*session.Session)
				s, err := p.Resume(ctx, old.ID(), old.Secret())
				if err == nil {
					err = isPresent(own)(ctx, p.Node)
				}
				p.check("kept", err == nil || p.mayRepeat() || p.stopping() || abandoned(ctx), "%v", err)
				if s.Valid() {
					return s, nil
				}
			}
			s, err := p.Session(ctx, 10*time.Second)
			if err != nil {
				return nil, err
			}
			if _, err := p.KV("").Put(ctx, own, nil, kv.Ephemeral(s)); err != nil {
				return nil, errors.Join(err, s.Close(ctx))
			}
			return s, nil
		}
		return func(ctx context.Context, c *call) error {
			s, err := open(ctx)
			if err != nil {
				return err
			}
			h, err := p.Mutex(own).Lock(ctx, lock.WithSession(s))
			if err != nil {
				return errors.Join(err, s.Close(ctx))
			}
			c.check("tokens", h.Token() > last, "token %d follows %d", h.Token(), last)
			last = h.Token()
			saved.Store(own, s)
			return s.Suspend(ctx)
		}, nil
	}
}

package matrix

import (
	"cmp"
	"context"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

func init() {
	for name, option := range map[string]lock.Option{"async_unlock": lock.AsyncUnlock(), "retained_locks": lock.Retain(3 * time.Second)} {
		row(feature{
			name:     name,
			whenFull: goesOn,
			packages: []string{"consensus/lock"},
			workload: func(name string) program { return relock(name, option) },
			promises: promises{
				"exclusive": "A holder's context ends before the next holder is granted the lock.",
				"tokens":    "Fencing tokens increase with each change of node.",
				"released":  "A lock becomes free when nobody uses it.",
			},
		})
	}
}

// relock takes one lock several times in a row.
func relock(name string, option lock.Option) program {
	var account sharedToken
	return func(p *process) (step, error) {
		use := func(ctx context.Context, h *lock.Hold) error {
			return p.brief(account.useAgain(ctx, p, h.Token(), workTime/10))
		}
		return func(ctx context.Context, c *call) (err error) {
			c.eventually("released", func(ctx context.Context, n *node.Node) error {
				info, err := n.Mutex(name).Info(ctx)
				return cmp.Or(err, want(info.Holding+info.Waiting == 0, "%+v", info))
			})
			for i := 0; i < 3 && err == nil; i++ {
				err = p.Mutex(name).Do(ctx, use, option)
			}
			return err
		}, nil
	}
}

// sharedToken is a resource that lets its latest user show the same token again.
type sharedToken struct {
	resource
	user *process
}

func (r *sharedToken) useAgain(held context.Context, p *process, token lock.Token, d time.Duration) error {
	r.mu.Lock()
	if r.user == p && r.token == token {
		token = 0
	}
	r.user = p
	r.mu.Unlock()
	return r.use(held, p, token, d)
}

package matrix

import (
	"context"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// The condition acts on the calling site in one row, and on the called site in the other.
func init() {
	f := feature{
		name:     "sites",
		whenFull: goesOn,
		packages: []string{"node/site"},
		workload: func(name string) program { return callSite("far", name) },
		twoSites: true,
		grants:   []node.Role{{Write: []string{"app/"}, Sites: []string{"far"}}},
		promises: promises{
			"exclusive": "A lock in another site has one holder at a time.",
			"tokens":    "Its fencing tokens only increase.",
			"once":      "The site applies each command once.",
		},
	}
	row(f)
	f.name, f.inbound, f.whenFull = "sites_inbound", true, isRefused
	f.workload = func(name string) program { return callSite("home", name) }
	row(f)
}

func callSite(target, name string) program {
	var deploy resource
	var tried atomic.Int64
	return func(p *process) (step, error) {
		remote := p.site(target)
		mail, err := workqueue.Open[string](remote, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, c *call) error {
			err := remote.Mutex(name).Do(ctx, func(ctx context.Context, h *lock.Hold) error {
				if err := deploy.use(ctx, p, h.Token(), workTime); err != nil {
					return p.brief(err)
				}
				return p.underLease(errOf(remote.KV(name).Put(ctx, "/release", []byte(c.id), kv.Guard(h))))
			})
			if err != nil {
				return err
			}
			tried.Add(1)
			total, err := remote.Counter(name).Add(ctx, 1)
			if err != nil {
				return err
			}
			c.check("once", total <= tried.Load(), "%d after %d calls", total, tried.Load())
			id, err := mail.Submit(ctx, c.id)
			if err != nil {
				return err
			}
			return p.frees(mail.Cancel(ctx, id, "not needed"))
		}, nil
	}
}

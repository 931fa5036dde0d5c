package matrix

import (
	"cmp"
	"context"
	"errors"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/site"
)

// The condition acts on the site of the copy in one row, and on the source in the other.
func init() {
	f := feature{
		name:     "mirrors",
		whenFull: waits,
		packages: []string{"node/site"},
		workload: func(name string) program { return mirror("far", name) },
		twoSites: true,
		grants:   []node.Role{{Read: []string{"app/"}, Sites: []string{"far"}}},
		promises: promises{
			"whole":    "The copy takes the transactions of the source whole.",
			"complete": "Every change of the source reaches the copy.",
			"rev":      "Every change up to the revision in the status is in the copy.",
		},
	}
	row(f)
	f.name, f.inbound, f.whenFull = "mirrors_inbound", true, isRefused
	f.workload = func(name string) program { return mirror("home", name) }
	row(f)
}

func mirror(source, name string) program {
	from, to := name+"/source/", name+"/copy/"
	return func(p *process) (step, error) {
		far := p.site(source)
		p.serve(func(ctx context.Context) error { return p.boot.sites().Mirror(ctx, source, from, to) })
		return func(ctx context.Context, c *call) error {
			rev, err := putPair(ctx, p.remote().KV(from), c.id, c.id)
			if errors.Is(err, consensus.ErrClosed) {
				return errNotYet // the writer's node has stopped
			}
			if err := cmp.Or(err, pause(ctx, workTime)); err != nil {
				return err
			}
			c.eventually("complete", isPresent(to+c.id+"/left"))
			status, err := far.Mirrored(ctx, to)
			if except(err, kv.ErrNotFound) != nil {
				return err
			}
			if status.Refused { // the source was restored from a backup that is older than the copy
				_, err := p.KV("").Put(ctx, site.MirrorInfo{To: to}.FollowKey(), nil)
				return cmp.Or(err, errNotYet)
			}
			copied := 0
			for _, err := range p.KV(to).Scan(ctx, c.id+"/") {
				if err != nil {
					return err
				}
				copied++
			}
			c.check("whole", copied != 1 || !status.Synced, "half of transaction %s", c.id)
			c.check("rev", copied == 2 || status.Rev < rev || c.undone(), "revision %d is missing at %+v", rev, status)
			return want(copied == 2 && status.Synced && !status.Stale(), "revision %d, status %+v", rev, status)
		}, nil
	}
}

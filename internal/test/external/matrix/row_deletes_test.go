package matrix

import (
	"cmp"
	"context"
	"fmt"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "deletes",
		packages: []string{"consensus/kv"},
		workload: useDeletes,
		detail:   true,
		grants:   []node.Role{{Manage: []string{"app/"}}},
		promises: promises{
			"frees-names": "Deleting a counter, sequence, limiter, barrier or fence works at a limit.",
			"unique":      "No ID and no key of Append repeats after its name was deleted.",
		},
	})
}

func useDeletes(name string) program {
	var issued tally
	return func(p *process) (step, error) {
		own, store := name+"/"+p.Name(), p.KV("")
		limiter := p.Limiter(own, limit.Limit{Rate: 1})
		return func(ctx context.Context, c *call) error {
			id, idErr := p.Counter(own).Next(ctx)
			c.check("unique", idErr != nil || issued.add(fmt.Sprint(own, " ", id)) == 1, "ID %d repeats", id)
			e, err := store.Append(ctx, own, nil)
			c.check("unique", err != nil || issued.add(e.Key) == 1, "%s repeats", e.Key)
			failed := cmp.Or(idErr, err, errOf(limiter.Allow(ctx, "", 1)), p.Fence().Admit(ctx, own, 1), pause(ctx, workTime),
				p.frees(errOf(store.Delete(ctx, cmp.Or(e.Key, own)))), p.frees(p.Latch(own, 1).Delete(ctx)))
			for _, err := range []error{
				p.Counter(own).Delete(ctx), store.DeleteSequence(ctx, own), limiter.Delete(ctx),
				p.Barrier(own, 1).Delete(ctx), lock.DeleteFence(ctx, p.Fence(), own),
			} {
				c.check("frees-names", !isAny(err, refusals), "%v", err)
				failed = cmp.Or(failed, err)
			}
			return failed
		}, nil
	}
}

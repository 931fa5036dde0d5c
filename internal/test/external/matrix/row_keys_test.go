package matrix

import (
	"cmp"
	"context"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
)

func init() {
	row(feature{
		name:     "keys",
		packages: []string{"consensus", "consensus/kv"},
		workload: useKeys,
		promises: promises{
			"durable":   "A write that returns nil is durable.",
			"no-effect": "A write that is refused, or that fails with ErrNoQuorum, changes nothing.",
			"current":   "A read sees the writes that returned before it.",
			"expires":   "A key with TTL or Retain is deleted after that time.",
		},
	})
}

func useKeys(name string) program {
	return func(p *process) (step, error) {
		store := p.KV("")
		return func(ctx context.Context, c *call) error {
			key := name + "/" + c.id
			rev, err := store.Put(ctx, key, []byte(c.id), kv.IfAbsent(), kv.OnceKey(key))
			if noEffect(err) {
				c.eventually("no-effect", isAbsent(key))
			}
			if err != nil {
				return err
			}
			c.eventually("durable", isPresent(key))
			e, err := store.Get(ctx, key)
			if except(err, kv.ErrNotFound) != nil {
				return err
			}
			c.check("current", e.Rev == rev || c.undone(), "wrote revision %d, read %d", rev, e.Rev)

			c.eventually("expires", isAbsent(key+"/ttl"))
			c.eventually("expires", isAbsent(key+"/retain"))
			_, err = store.Txn(ctx, func(tx *kv.Tx) error {
				tx.Put(key+"/ttl", nil, kv.TTL(time.Second))
				tx.Put(key+"/retain", nil, kv.Retain(time.Second))
				return nil
			})
			if err != nil {
				return err
			}
			e, err = store.Append(ctx, name+"/log", nil)
			if err := cmp.Or(err, pause(ctx, workTime)); err != nil {
				return err
			}
			return p.frees(except(errOf(store.Delete(ctx, e.Key)), kv.ErrNotFound))
		}, nil
	}
}

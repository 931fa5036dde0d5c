package matrix

import (
	"cmp"
	"context"
	"errors"

	"github.com/clatter-go/clatter/consensus/kv"
)

func init() {
	row(feature{
		name:     "repeated_txns",
		packages: []string{"consensus/kv"},
		workload: useRepeatedTxns,
		detail:   true,
		promises: promises{
			"first-result": "A repeat of a Txn with a OnceKey gets the first result, whatever its function returns.",
			"own-error":    "A Txn with a new OnceKey returns the error of its function.",
		},
	})
}

func useRepeatedTxns(name string) program {
	errSoldOut := errors.New("sold out")
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			key := name + "/" + c.id
			sell := func(tx *kv.Tx) error {
				if _, err := tx.Get(key); !errors.Is(err, kv.ErrNotFound) {
					return cmp.Or(err, errSoldOut)
				}
				tx.Put(key, nil)
				return nil
			}
			first, err := p.KV("").Txn(ctx, sell, kv.OnceKey(key))
			if err := cmp.Or(err, pause(ctx, workTime)); err != nil {
				return err
			}
			again, err := p.KV("").Txn(ctx, sell, kv.OnceKey(key))
			c.check("first-result", again == first || c.excuses(err), "revision %d, at first %d: %v", again, first, err)
			_, err = p.KV("").Txn(ctx, sell, kv.OnceKey(key+"/other"))
			c.check("own-error", errors.Is(err, errSoldOut) || c.excuses(err), "%v", err)
			_, err = p.KV("").Txn(ctx, func(*kv.Tx) error { return errSoldOut }, kv.OnceKey(key+"/other"))
			c.check("own-error", errors.Is(err, errSoldOut) || c.excuses(err), "without a read: %v", err)
			return nil
		}, nil
	}
}

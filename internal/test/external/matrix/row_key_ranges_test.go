package matrix

import (
	"context"
	"slices"

	"github.com/clatter-go/clatter/consensus/kv"
)

func init() {
	row(feature{
		name:     "key_ranges",
		packages: []string{"consensus/kv"},
		workload: useKeyRanges,
		promises: promises{"complete": "The pages of a range have each of its keys once, in order."},
	})
}

func useKeyRanges(name string) program {
	return func(p *process) (step, error) {
		store := p.KV(name + "/")
		return func(ctx context.Context, c *call) error {
			_, err := store.Txn(ctx, func(tx *kv.Tx) error {
				for _, key := range []string{"a", "b", "c", "d"} {
					tx.Put(key, nil)
				}
				return nil
			})
			var keys []string
			for page := (kv.Page{More: true, Next: kv.Range{Start: "b", Limit: 2, Reverse: true}}); err == nil && page.More; {
				page, err = store.ScanPage(ctx, page.Next)
				for _, e := range page.Entries {
					keys = append(keys, e.Key)
				}
			}
			if err != nil {
				return err
			}
			c.check("complete", slices.Equal(keys, []string{"d", "c", "b"}) || c.undone(), "got %q", keys)
			return nil
		}, nil
	}
}

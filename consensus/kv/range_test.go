package kv_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestPagesOfARangeEqualAFilteredList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, rnd := nodetest.New(t, 1).Node(0), rand.New(rand.NewPCG(1, 2))
		keys := []string{"a", "a\x00", "a/", "a/b", "a/c", "a0", "a\xff", "a\xff\xff", "b", "\xff", "\xff\xff"}
		for _, key := range keys {
			_, err := n.KV("").Put(t.Context(), key, nil)
			require.NoError(t, err)
		}
		draw := func() string {
			return slices.Concat(keys, []string{"", "", "", "", "/b", "/", "z"})[rnd.IntN(len(keys)+7)]
		}
		for i := range 1000 {
			base, r := "a"[:rnd.IntN(2)], kv.Range{Start: draw(), End: draw(), Limit: rnd.IntN(4), Reverse: i%2 == 0}
			if i%3 == 0 {
				r.Prefix = draw()
			}
			var want, got []string
			for _, key := range keys {
				if key, ok := strings.CutPrefix(key, base); ok && strings.HasPrefix(key, r.Prefix) && key >= r.Start && (r.End == "" || key < r.End) {
					want = append(want, key)
				}
			}
			if r.Reverse {
				slices.Reverse(want)
			}
			for p := (kv.Page{More: true, Next: r}); p.More; {
				var err error
				if p, err = n.KV(base).ScanPage(t.Context(), p.Next); r.End != "" && r.Start > r.End {
					require.ErrorIs(t, err, consensus.ErrInvalid)
					break
				}
				require.NoError(t, err)
				for _, e := range p.Entries {
					got = append(got, e.Key)
				}
				require.Equal(t, len(got) < len(want), p.More, "%q %#v", base, r)
			}
			require.Equal(t, want, got, "%q %#v", base, r)
		}
	})
}

func TestARangeOfLargeValuesCountsItsLimitAcrossPages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := nodetest.New(t, 1).Node(0).KV("")
		for i := range 5 {
			_, err := store.Put(t.Context(), fmt.Sprint(i), make([]byte, 450<<10))
			require.NoError(t, err)
		}
		for want, r := range map[string]kv.Range{"01234": {}, "012": {Limit: 3}, "4321": {Limit: 4, Reverse: true}} {
			var got []string
			for e, err := range store.ScanRange(t.Context(), r) {
				require.NoError(t, err)
				got = append(got, e.Key)
			}
			require.Equal(t, want, strings.Join(got, ""))
		}
	})
}

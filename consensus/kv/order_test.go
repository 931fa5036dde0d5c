package kv_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// A client changes a configuration key by key and then says that it is complete. While
// leaders are lost, nobody sees the word without the keys: neither who reads, one by one or
// at once, nor who watches.
func TestCallsOfAClientTakeEffectInTheirOrder(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &troubled{Cluster: withClient(t)}
		parts := []string{"a", "b", "complete"}
		const rounds = 300
		watched := make(chan error, 1)
		watch := func() {
			next := 0
			for ch, err := range c.now[3].Load().KV("").Watch(t.Context(), "", kv.From(0)) {
				if err == nil && ch.Kind != kv.Put {
					continue
				}
				if want := parts[next%3] + fmt.Sprint(next/3); err != nil || ch.Entry.Key+string(ch.Entry.Value) != want {
					watched <- fmt.Errorf("%s %s instead of %s: %v", ch.Entry.Key, ch.Entry.Value, want, err)
					return
				}
				if next++; next == 3*rounds {
					break
				}
			}
			watched <- nil
		}
		write := func() {
			for i := range rounds {
				for _, part := range parts {
					if _, err := c.now[3].Load().KV("").Put(t.Context(), part, fmt.Append(nil, i)); err != nil {
						t.Error(err)
						return
					}
				}
				time.Sleep(60 * time.Millisecond)
			}
		}
		read := func(at int, each bool) func() {
			return func() {
				for range rounds / 2 {
					time.Sleep(70 * time.Millisecond)
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					k := c.now[at].Load().KV("")
					of := map[string]int{}
					number := func(e kv.Entry, err error) {
						if n, _ := strconv.Atoi(string(e.Value)); err == nil {
							of[e.Key] = n
						}
					}
					if each {
						number(k.Get(ctx, "complete"))
						number(k.Get(ctx, "b"))
						number(k.Get(ctx, "a"))
					} else {
						for e, err := range k.Scan(ctx, "") {
							number(e, err)
						}
					}
					cancel()
					if len(of) == 3 && (of["complete"] > of["b"] || of["b"] > of["a"]) {
						t.Errorf("a reader at n%d sees %v", at, of)
					}
				}
			}
		}
		c.during(t, 4, watch, write, read(0, true), read(1, false), read(2, true), read(3, true), read(3, false))
		require.NoError(t, <-watched)
	})
}

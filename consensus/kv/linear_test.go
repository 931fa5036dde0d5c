package kv_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/history"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// access is one call to a register. Each value is written once, so that a write on the
// condition of a revision is one on the condition of the value that had it.
type access struct {
	op    string // get, put, delete, swap, and cas: put if the value is still old
	value string
	old   string
}

// seen is what a call returned: the value, or for a cas whether it was carried out.
type seen struct {
	value string
	done  bool
}

// register is what a call makes of a key, "" being one that does not exist.
func register(now string, a access, got *seen) (next string, can bool) {
	switch a.op {
	case "get":
		return now, got == nil || got.value == now
	case "swap":
		return a.value, got == nil || got.value == now
	case "cas":
		hit := now == a.old
		if !hit {
			return now, got != nil && !got.done
		}
		return a.value, got == nil || got.done
	}
	return a.value, true
}

// client makes calls to registers and writes them down.
type client struct {
	t    *testing.T
	log  *history.Log[access, seen]
	name string
	n    int
	rng  *rand.Rand
}

// access makes a random call to a register through the given node.
func (c *client) access(k *kv.KV, key string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 300*time.Millisecond)
	defer cancel()
	c.n++
	value := fmt.Sprint(c.name, c.n)
	switch c.rng.IntN(8) {
	case 0:
		_, _ = c.log.Do(key, access{op: "put", value: value}, func() (s seen, err error) {
			_, err = k.Put(ctx, key, []byte(value))
			return s, err
		})
	case 1:
		_, _ = c.log.Do(key, access{op: "delete"}, func() (s seen, err error) {
			_, err = k.Delete(ctx, key)
			return s, err
		})
	case 2:
		_, _ = c.log.Do(key, access{op: "swap", value: value}, func() (seen, error) {
			old, err := k.Swap(ctx, key, []byte(value))
			return seen{value: string(old.Value)}, err
		})
	case 3, 4, 5:
		e, err := c.get(ctx, k, key)
		if err != nil {
			return
		}
		c.pause()
		_, _ = c.log.Do(key, access{op: "cas", value: value, old: string(e.Value)}, func() (seen, error) {
			_, err := k.Put(ctx, key, []byte(value), kv.IfRev(e.Rev))
			if errors.Is(err, kv.ErrConflict) {
				return seen{}, nil
			}
			return seen{done: true}, err
		})
	default:
		_, _ = c.get(ctx, k, key)
	}
}

func (c *client) get(ctx context.Context, k *kv.KV, key string, opts ...kv.ReadOption) (e kv.Entry, err error) {
	_, err = c.log.Do(key, access{op: "get"}, func() (seen, error) {
		e, err = k.Get(ctx, key, opts...)
		if errors.Is(err, kv.ErrNotFound) {
			err = nil
		}
		return seen{value: string(e.Value)}, err
	})
	return e, err
}

func (c *client) pause() { time.Sleep(time.Duration(c.rng.IntN(100)) * time.Millisecond) }

// troubled is a cluster whose leader is cut off, or crashes, for two seconds of every five.
type troubled struct {
	*nodetest.Cluster
	now [4]atomic.Pointer[node.Node] // for other goroutines than that of the test
}

// during makes trouble until all callers have returned.
func (c *troubled) during(t *testing.T, nodes int, callers ...func()) {
	for i := range nodes {
		c.now[i].Store(c.Node(i))
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		var wg sync.WaitGroup
		for _, f := range callers {
			wg.Go(f)
		}
		wg.Wait()
	}()
	for i := 0; ; i++ {
		lead := c.Index(c.WaitLeader(t.Context()))
		if i%3 == 2 {
			c.Crash(lead)
			time.Sleep(2 * time.Second)
			c.Restart(lead)
			c.now[lead].Store(c.Node(lead))
		} else {
			c.Isolate(lead)
			time.Sleep(2 * time.Second)
			c.Heal()
		}
		select {
		case <-done:
			return
		case <-time.After(3 * time.Second):
		}
	}
}

func TestKV01_RegistersAreLinearizableWhileLeadersAreLost(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	var log history.Log[access, seen]
	synctest.Test(t, func(t *testing.T) {
		c := &troubled{Cluster: cluster(t, 3)}
		var callers []func()
		for w := range 5 { // two or three to a key, over all nodes
			callers = append(callers, func() {
				me := &client{t: t, log: &log, name: string(rune('a' + w)), rng: rand.New(rand.NewPCG(1, uint64(w)))}
				for i := range 300 {
					me.pause()
					me.access(c.now[(w+i)%3].Load().KV(""), fmt.Sprint("k", i/30*2+w%2))
				}
			})
		}
		c.during(t, 3, callers...)
	})
	require.NoError(t, history.Search(&log, history.MaxSteps, "", register))
}

// Two keys that are read together and written together are one object.
func TestTransactionsAreLinearizableWhileLeadersAreLost(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	type pair [2]string
	var log history.Log[pair, pair] // what is written, "" for a transaction that only reads, and what was read
	synctest.Test(t, func(t *testing.T) {
		c := &troubled{Cluster: cluster(t, 3)}
		var callers []func()
		for w := range 4 {
			callers = append(callers, func() {
				rng := rand.New(rand.NewPCG(2, uint64(w)))
				for i := range 200 {
					time.Sleep(time.Duration(rng.IntN(100)) * time.Millisecond)
					var write pair
					if rng.IntN(2) == 0 {
						write = pair{fmt.Sprint("a", w, i), fmt.Sprint("b", w, i)}
					}
					k := c.now[(w+i)%3].Load().KV(fmt.Sprint(i/40*2+w%2, "/"))
					ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
					_, _ = log.Do(fmt.Sprint(i/40*2+w%2), write, func() (read pair, err error) {
						_, err = k.Txn(ctx, func(tx *kv.Tx) error {
							for j, key := range []string{"a", "b"} {
								e, err := tx.Get(key)
								if err != nil && !errors.Is(err, kv.ErrNotFound) {
									return err
								}
								if read[j] = string(e.Value); write[j] != "" {
									tx.Put(key, []byte(write[j]))
								}
							}
							return nil
						})
						return read, err
					})
					cancel()
				}
			})
		}
		c.during(t, 3, callers...)
	})
	require.NoError(t, history.Search(&log, history.MaxSteps, pair{}, func(now, write pair, read *pair) (pair, bool) {
		if can := read == nil || *read == now; write == (pair{}) || !can {
			return now, can
		}
		return write, true
	}))
}

// A directory is one object: its values in the order of their numbers.
func TestAppendsAreLinearizableWhileLeadersAreLost(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	type listing struct {
		number lock.Token // of an append, from 1
		all    string     // of a scan
	}
	var log history.Log[string, listing] // what is appended, "" for a scan
	synctest.Test(t, func(t *testing.T) {
		c := &troubled{Cluster: cluster(t, 3)}
		base := numbertest.Base(t, c.Node(0))
		var callers []func()
		for w := range 4 {
			callers = append(callers, func() {
				rng := rand.New(rand.NewPCG(3, uint64(w)))
				for i := range 200 {
					time.Sleep(time.Duration(rng.IntN(100)) * time.Millisecond)
					dir, value := fmt.Sprint(i/40*2+w%2, "/"), ""
					if rng.IntN(2) == 0 {
						value = fmt.Sprint(w, ".", i)
					}
					k := c.now[(w+i)%3].Load().KV("")
					ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
					_, _ = log.Do(dir, value, func() (got listing, err error) {
						if value != "" {
							e, err := k.Append(ctx, dir, []byte(value))
							_, _ = fmt.Sscanf(strings.TrimPrefix(e.Key, dir), "%d", &got.number)
							got.number -= base
							return got, err
						}
						for e, err := range k.Scan(ctx, dir) {
							if err != nil {
								return got, err
							}
							got.all += string(e.Value) + " "
						}
						return got, nil
					})
					cancel()
				}
			})
		}
		c.during(t, 3, callers...)
	})
	require.NoError(t, history.Search(&log, history.MaxSteps, "", func(now, value string, got *listing) (string, bool) {
		if value == "" {
			return now, got == nil || got.all == now
		}
		now += value + " "
		return now, got == nil || got.number == lock.Token(strings.Count(now, " "))
	}))
}

// What the checks above are worth: one read from the past, and it fails.
func TestAStaleReadIsNotLinearizable(t *testing.T) {
	var log history.Log[access, seen]
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		me := &client{t: t, log: &log}
		put := func(i int, value string) {
			_, err := log.Do("k", access{op: "put", value: value}, func() (s seen, err error) {
				_, err = c.Node(i).KV("").Put(t.Context(), "k", []byte(value))
				return s, err
			})
			require.NoError(t, err)
		}
		put(0, "1")
		time.Sleep(time.Second)
		c.Isolate(2)
		put(0, "2")
		_, err := me.get(t.Context(), c.Node(2).KV(""), "k", kv.Stale(time.Minute))
		require.NoError(t, err)
	})
	require.ErrorContains(t, history.Search(&log, history.MaxSteps, "", register), "no order of the calls explains")
}

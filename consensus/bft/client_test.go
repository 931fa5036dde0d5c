package bft_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/history"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var lies = map[string]server.Faults{
	"false answers":    {FalseAnswers: true, EarlyVotes: true},
	"withheld answers": {Withhold: true, EarlyVotes: true},
	"replayed answers": {Replay: true, EarlyVotes: true},
}

// disturb cuts a connection now and then, and orders every old transaction again.
func (r *rig) disturb(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		time.Sleep(170 * time.Millisecond)
		r.isolate(r.charter.Members[i%3].Name, false)
		old := r.ordered()
		r.inject(old[max(0, len(old)-40):]...)
	}
}

// contend runs work on two goroutines of each member, while the cluster is disturbed.
func (r *rig) contend(work func(c *bft.Client, worker int)) {
	var workers, trouble sync.WaitGroup
	ctx, stop := context.WithCancel(r.ctx)
	for i, m := range r.charter.Members {
		c := r.dial(m.Name)
		workers.Go(func() { work(c, 2*i) })
		workers.Go(func() { work(c, 2*i+1) })
	}
	trouble.Go(func() { r.disturb(ctx) })
	workers.Wait()
	stop()
	trouble.Wait()
}

func TestHoldsNeverOverlapAndTokensAreConsecutive(t *testing.T) {
	testsize.Large(t)
	for name, faults := range lies {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				r.lie(faults)
				var holders, last atomic.Uint64
				r.contend(func(c *bft.Client, _ int) {
					for range 2 {
						h, err := c.Mutex("shared/m").Lock(r.within(time.Minute))
						if !assert.NoError(t, err) {
							return
						}
						assert.EqualValues(t, 1, holders.Add(1), "holders")
						assert.EqualValues(t, last.Add(1), h.Token())
						time.Sleep(30 * time.Millisecond)
						assert.True(t, h.Valid())
						holders.Store(0)
						assert.NoError(t, h.Unlock(r.ctx))
					}
				})
				assert.EqualValues(t, 12, last.Load())
			})
		})
	}
}

func TestHistoriesAreLinearizable(t *testing.T) {
	testsize.Large(t)
	type call struct{ add, put int64 } // a read if both are 0
	for name, faults := range lies {
		t.Run(name, func(t *testing.T) {
			var log history.Log[call, int64]
			var runs int
			inBubble(t, func(t *testing.T, r *rig) {
				r.lie(faults)
				runs++
				n, key := fmt.Sprint("shared/n", runs), fmt.Sprint("shared/k", runs)
				r.contend(func(c *bft.Client, worker int) {
					ctx := r.within(time.Minute)
					for i := range 3 {
						value := int64(1 + 3*worker + i)
						_, add := log.Do(n, call{add: 1}, func() (int64, error) { return c.Counter(n).Add(ctx, 1) })
						_, get := log.Do(n, call{}, func() (int64, error) { return c.Counter(n).Get(ctx) })
						_, put := log.Do(key, call{put: value}, func() (int64, error) {
							_, err := c.KV("").Put(ctx, key, slices.Repeat([]byte{byte(value)}, 64))
							return value, err
						})
						_, read := log.Do(key, call{}, func() (sum int64, err error) {
							e, err := c.KV("").Get(ctx, key, kv.Stale(time.Hour))
							for _, b := range e.Value {
								sum += int64(b)
							}
							return (sum + sum%64*1000) / 64, err // one changed byte changes it
						})
						assert.NoError(t, errors.Join(add, get, put, read))
					}
				})
			})
			require.NoError(t, history.Search(&log, history.MaxSteps, 0, func(now int64, c call, got *int64) (int64, bool) {
				if now += c.add; c.put != 0 {
					now = c.put
				}
				return now, got == nil || *got == now
			}))
		})
	}
}

func TestFalseAnswersAreIgnoredAndTheirSignersNamed(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, r *rig) {
		alice, bob := r.dial("alice"), r.dial("bob")
		_, err := alice.Mutex("shared/m").Lock(r.ctx)
		require.NoError(t, err)
		_, err = bob.Counter("bob/n").Add(r.ctx, 1)
		require.NoError(t, err)
		require.Empty(t, bob.Suspects())

		r.lie(server.Faults{FalseAnswers: true})
		_, err = bob.Mutex("shared/m").TryLock(r.ctx)
		require.ErrorIs(t, err, lock.ErrLocked)
		require.Equal(t, []string{"r0", "r1"}[:r.charter.Faults()], bob.Suspects())
		require.EqualValues(t, 1, bob.Charter().Version, "the liars claim to have version 2")
	})
}

func TestNoAnswerIsAcceptedFromFReplicas(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, r *rig) {
		n := r.dial("alice").Counter("alice/n")
		_, err := n.Add(r.ctx, 1)
		require.NoError(t, err)
		silent := r.replicas[r.charter.Faults():]
		for _, replica := range silent {
			replica.Lie(server.Faults{Withhold: true})
		}
		_, err = n.Add(r.within(1100*time.Millisecond), 10)
		require.ErrorIs(t, err, consensus.ErrUnknown)
		_, err = consensus.Retry[int64](r.within(100*time.Millisecond), err)
		require.ErrorIs(t, err, consensus.ErrUnknown)

		silent[0].Lie(server.Faults{})
		got, err := consensus.Retry[int64](r.ctx, err)
		require.NoError(t, err)
		require.EqualValues(t, 11, got, "all copies together add once")
	})
}

func TestAGrantThatWasMissedIsFoundAgain(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, r *rig) {
		alice, bob := r.dial("alice"), r.dial("bob")
		h, err := alice.Mutex("shared/m").Lock(r.ctx)
		require.NoError(t, err)
		granted := make(chan error)
		go func() { _, err := bob.Mutex("shared/m").Lock(r.within(5 * time.Second)); granted <- err }()
		time.Sleep(200 * time.Millisecond)
		r.isolate("bob", true)
		require.NoError(t, h.Unlock(r.ctx))
		time.Sleep(50 * time.Millisecond)
		r.isolate("bob", false)
		require.NoError(t, <-granted)
	})
}

func TestACallDuringAnOutageIsKnownToHaveDoneNothing(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		alice := r.dial("alice")
		n := alice.Counter("alice/n")
		_, err := n.Add(r.ctx, 1)
		require.NoError(t, err)
		r.isolate("alice", true)
		time.Sleep(100 * time.Millisecond)
		_, err = n.Add(r.within(300*time.Millisecond), 10)
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
		require.NotErrorIs(t, err, consensus.ErrUnknown)
		require.ErrorContains(t, err, "0 of 4 replicas are connected, and 3 are needed; r0: no route")
		r.isolate("alice", false)
		got, err := n.Get(r.ctx)
		require.NoError(t, err)
		require.EqualValues(t, 1, got)

		require.NoError(t, alice.Close())
		_, err = n.Get(r.ctx)
		require.ErrorIs(t, err, consensus.ErrClosed)
	})
}

func TestCloseFreesHoldsAndEphemeralKeysAtOnce(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		alice := r.dial("alice")
		h, err := alice.Mutex("shared/m").Lock(r.ctx)
		require.NoError(t, err)
		s, err := alice.Session(r.ctx, testTTL)
		require.NoError(t, err)
		_, err = alice.KV("shared/").Put(r.ctx, "k", nil, kv.Ephemeral(s))
		require.NoError(t, err)
		require.NoError(t, alice.Close())
		require.False(t, h.Valid())
		bob := r.dial("bob")
		_, err = bob.Mutex("shared/m").TryLock(r.ctx)
		require.NoError(t, err)
		_, err = bob.KV("shared/").Get(r.ctx, "k")
		require.ErrorIs(t, err, kv.ErrNotFound)
	})
}

func TestDialSaysWhatIsWrong(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		_, err := r.tryDial(bft.Charter{}, "alice")
		require.ErrorIs(t, err, bft.ErrCharter)
		_, err = r.tryDial(r.charter, "mallory")
		require.ErrorIs(t, err, bft.ErrKey)
		for _, key := range [][]byte{nil, keyOf("alice")[:32], append(keyOf("bob")[:32:32], publicOf("alice")...)} {
			_, err = bft.Dial(r.ctx, r.charter, key, r.dialer("alice"))
			require.ErrorIs(t, err, bft.ErrKey)
		}
		_, err = bft.Dial(r.ctx, r.charter, keyOf("alice"), r.dialer("alice"), bft.WithSessionTTL(time.Hour))
		require.ErrorIs(t, err, consensus.ErrInvalid)

		edited := r.charter.Clone()
		edited.Members[0].Write = []string{""}
		_, err = r.tryDial(edited, "alice")
		require.ErrorIs(t, err, bft.ErrCharter)
		require.ErrorContains(t, err, "a different charter of version 1")
		edited.Version++
		_, err = r.tryDial(edited, "alice")
		require.ErrorContains(t, err, "do not have charter version 2 yet")

		edited = r.charter.Clone()
		edited.Members[0].Key = publicOf("mallory")
		_, err = r.tryDial(edited, "mallory")
		require.ErrorIs(t, err, bft.ErrKey)
		require.ErrorContains(t, err, "replicas refuse the key")

		edited = r.charter.Clone()
		edited.Replicas[0].Addr, edited.Replicas[1].Addr = edited.Replicas[1].Addr, edited.Replicas[0].Addr
		edited.Version++
		_, err = r.tryDial(edited, "alice")
		require.ErrorContains(t, err, "2 of 4 replicas are connected", "one replica cannot answer for another")
	})
}

func TestWatchesFollowKeysAndLeaders(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, r *rig) {
		r.lie(server.Faults{FalseAnswers: true})
		alice, bob := r.dial("alice"), r.dial("bob")
		_, err := alice.KV("shared/").Put(r.ctx, "a", []byte("1"))
		require.NoError(t, err)
		next, stop := iter.Pull2(bob.KV("shared/").Watch(r.within(time.Minute), ""))
		defer stop()
		expect := func(kind kv.Kind, key string) {
			began := time.Now()
			c, err, _ := next()
			require.NoError(t, err)
			require.Equal(t, kind.String()+key, c.Kind.String()+c.Entry.Key)
			require.Less(t, time.Since(began), 400*time.Millisecond, "a change must not wait for the next poll")
		}
		expect(kv.Init, "a")
		expect(kv.Synced, "")
		time.AfterFunc(100*time.Millisecond, func() {
			_, err := alice.KV("shared/").Put(r.ctx, "b", nil)
			assert.NoError(t, err)
		})
		expect(kv.Put, "b")
		_, err = alice.KV("shared/").Delete(r.ctx, "a")
		require.NoError(t, err)
		expect(kv.Delete, "a")

		view, err := bob.KV("shared/").View(r.ctx, "")
		require.NoError(t, err)
		defer view.Close()
		time.Sleep(6 * time.Second)
		require.False(t, view.Snapshot().Stale, "a quiet view stays current")

		leaders, stopLeaders := iter.Pull2(bob.Election("shared/e").Observe(r.within(time.Minute)))
		defer stopLeaders()
		l, err, _ := leaders()
		require.NoError(t, err)
		require.True(t, l.Vacant)
		_, err = alice.Election("shared/e").Campaign(r.ctx, []byte("here"))
		require.NoError(t, err)
		l, err, _ = leaders()
		require.NoError(t, err)
		require.Equal(t, "alice here", l.Node+" "+string(l.Value))
	})
}

func TestOnceKeysBelongToTheirMember(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		for i, member := range []string{"alice", "bob", "alice", "bob"} {
			got, err := r.dial(member).Counter("shared/n").Add(r.ctx, 1, counter.OnceKey("invoice 7"))
			require.NoError(t, err)
			require.EqualValues(t, 1+i%2, got)
		}
	})
}

func TestLargeValuesPassAndOversizedOnesAreRefused(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		store := r.dial("alice").KV("alice/")
		_, err := store.Put(r.ctx, "k", make([]byte, 256<<10))
		require.ErrorIs(t, err, consensus.ErrInvalid)
		ctx := r.within(900 * time.Millisecond) // no batch may be dropped and sent again
		var callers sync.WaitGroup
		for i := range 20 {
			callers.Go(func() {
				_, err := store.Put(ctx, fmt.Sprint(i), make([]byte, 250<<10))
				assert.NoError(t, err)
			})
		}
		callers.Wait()
		for i := range 20 {
			callers.Go(func() {
				e, err := store.Get(ctx, fmt.Sprint(i))
				assert.NoError(t, err)
				assert.Len(t, e.Value, 250<<10)
			})
		}
		callers.Wait()
	})
}

func TestAClientThatWasForgottenBeginsANewStream(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		n := r.dial("alice").Counter("alice/n")
		_, err := n.Add(r.ctx, 1)
		require.NoError(t, err)
		time.Sleep(blockTime)
		r.inject(otherClients("alice", 128, r.replicas[0].Height())...)
		time.Sleep(2 * blockTime)
		got, err := n.Add(r.within(500*time.Millisecond), 1)
		require.NoError(t, err)
		require.EqualValues(t, 2, got)
	})
}

func TestConcurrentCallsShareSignatures(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		n := r.dial("alice").Counter("alice/n")
		var callers sync.WaitGroup
		for range 512 {
			callers.Go(func() {
				for range 4 {
					_, err := n.Add(r.ctx, 1)
					assert.NoError(t, err)
				}
			})
		}
		callers.Wait()
		require.LessOrEqual(t, len(r.ordered()), 20, "batches for 2048 calls")
	})
}

// BenchmarkWrites measures the client and four servers without an agreement protocol: a block takes
// 20 ms and no CPU.
func BenchmarkWrites(b *testing.B) {
	r := newRig(b, charterOf(4))
	defer r.close()
	store := r.dial("alice").KV("alice/")
	var next atomic.Int64
	var callers sync.WaitGroup
	b.ReportAllocs()
	b.ResetTimer()
	for i := range 512 {
		callers.Go(func() {
			for key, value := fmt.Sprint(i), make([]byte, 64); next.Add(1) <= int64(b.N); {
				_, err := store.Put(r.ctx, key, value)
				assert.NoError(b, err)
			}
		})
	}
	callers.Wait()
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "writes/s")
	b.ReportMetric(float64(b.N)/float64(len(r.ordered())), "writes/signature")
	b.ReportMetric(float64(len(slices.Concat(r.ordered()...)))/float64(b.N), "block-B/write")
}

func TestALostBatchIsSentAgainWhileOtherCallsKeepComing(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		n := r.dial("alice").Counter("alice/n")
		_, err := n.Add(r.ctx, 1)
		require.NoError(t, err)
		var callers sync.WaitGroup
		r.setCensor(func([]byte) bool { return true })
		for i := range 3300 {
			ctx := r.within(1300 * time.Millisecond)
			callers.Go(func() {
				if _, err := n.Get(ctx); i == 0 {
					assert.NoError(t, err)
				}
			})
			if time.Sleep(400 * time.Microsecond); i == 10 {
				r.setCensor(nil)
			}
		}
		callers.Wait()
	})
}

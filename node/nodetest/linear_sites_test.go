package nodetest_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/history"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
)

// holder is a node or a remote site.
type holder interface {
	Mutex(name string) *lock.Mutex
	Election(name string) *election.Election
}

// contendAcrossSites is contend with two callers in one site and one in the site that decides, while
// gateways crash and the link is cut.
func contendAcrossSites(t *testing.T, seed uint64, faults int, turn func(x *contest, h holder, rng *rand.Rand)) *history.Log[ask, told] {
	x := &contest{}
	synctest.Test(t, func(t *testing.T) {
		x.T = t
		f := sitetest.New(t, nodetest.Seed(seed))
		fra, nyc := f.Add("fra", 4, 2, sitetest.Everything), f.Add("nyc", 3, 2, sitetest.Everything)
		f.Settle()
		x.base = numbertest.Base(t, nyc.Node(2))
		done := make(chan struct{})
		var wg sync.WaitGroup
		for w, h := range []holder{fra.Sites(2).At("nyc"), fra.Sites(3).At("nyc"), nyc.Node(2)} {
			rng := rand.New(rand.NewPCG(seed, uint64(w)))
			wg.Go(func() {
				for {
					select {
					case <-done:
						return
					default:
						turn(x, h, rng)
						x.dawdle(rng, 400)
					}
				}
			})
		}
		rng := rand.New(rand.NewPCG(seed, 99))
		for round := range faults {
			time.Sleep(time.Duration(3000+rng.IntN(3000)) * time.Millisecond)
			lasts := time.Duration(1000+rng.IntN(4000)) * time.Millisecond
			switch fault := round % 7; fault {
			case 0, 1, 3, 4:
				s, gateway := []*sitetest.Site{fra, nyc}[fault%3], fault/3
				s.Crash(gateway)
				time.Sleep(lasts)
				s.Restart(gateway)
				continue
			case 2:
				f.OneWay(fra.Cluster, nyc.Cluster)
			case 5:
				f.OneWay(nyc.Cluster, fra.Cluster)
			case 6:
				f.Cut(fra.Cluster, nyc.Cluster)
				lasts += 17 * time.Second // long enough to lose the sessions
			}
			time.Sleep(lasts)
			f.Heal()
		}
		time.Sleep(10 * time.Second)
		close(done)
		wg.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err := fra.Sites(2).At("nyc").Mutex("afterwards").Lock(ctx)
		require.NoError(t, err, "the history would pass with the local caller alone")
	})
	return &x.log
}

func TestMutexesOfAnotherSiteAreLinearizable(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	log := contendAcrossSites(t, 1, repeats(7, 140), func(x *contest, h holder, rng *rand.Rand) { x.lockTurn(h.Mutex, rng) })
	require.NoError(t, history.Search(log, history.MaxSteps, shared{}, shared.step))
}

func TestElectionsOfAnotherSiteAreLinearizable(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	log := contendAcrossSites(t, 2, repeats(3, 140), func(x *contest, h holder, rng *rand.Rand) { x.electionTurn(h.Election, rng) })
	require.NoError(t, history.Search(log, history.MaxSteps, seat{}, seat.step))
}

package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/workqueue"
)

var justAfterMidnight = time.Date(2030, 1, 2, 0, 30, 0, 0, time.FixedZone("", 49500))

func TestATimeKeepsItsOffsetInEveryPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), nodetest.New(t, 4).Node(3)
		for _, mode := range []workqueue.Mode{workqueue.Durable, workqueue.Volatile} {
			q, err := workqueue.Open[time.Time](n, mode.String(), workqueue.Config{Mode: mode})
			require.NoError(t, err)
			handler := func(_ context.Context, task *workqueue.Task[time.Time]) error {
				var resumed time.Time
				if found, err := task.Resume(&resumed); found || err != nil {
					return task.SetResult(resumed)
				}
				_ = task.Checkpoint(task.Payload)
				return workqueue.Snooze(time.Second)
			}
			go func() { _ = q.Handle(ctx, handler, workqueue.Workers{}) }()

			id, err := q.Submit(ctx, justAfterMidnight)
			require.NoError(t, err)
			result, err := q.Wait(ctx, id)
			require.NoError(t, err)
			var got time.Time
			require.NoError(t, result.Into(&got))
			require.Equal(t, justAfterMidnight, got)
		}

		for range 2 {
			got, _, err := once.Do(ctx, n, "k", func(context.Context, lock.Token) (time.Time, error) { return justAfterMidnight, nil })
			require.NoError(t, err)
			require.Equal(t, justAfterMidnight, got)
		}
	})
}

func TestASearchDoesNotFindTheNotesOfAPayload(t *testing.T) {
	type hook struct {
		Key string `json:"secret"`
		At  time.Time
	}
	synctest.Test(t, func(t *testing.T) {
		q, err := workqueue.Open[hook](nodetest.Single(t), "q", workqueue.Config{})
		require.NoError(t, err)
		_, err = q.Submit(t.Context(), hook{"$k", justAfterMidnight})
		require.NoError(t, err)

		for text, want := range map[string]int{"secret": 0, "zone": 0, "49500": 0, "$k": 1} {
			found := 0
			for _, err := range q.List(t.Context(), workqueue.Filter{PayloadContains: text}) {
				require.NoError(t, err)
				found++
			}
			require.Equal(t, want, found, text)
		}
	})
}

func TestAnUpdateOfAnOlderProgramErasesNothing(t *testing.T) {
	type device struct{ Name, Key string }
	type newer struct {
		Logins  int
		Banned  bool
		Devices []device
	}
	type older struct {
		Logins  int
		Devices []struct{ Name string }
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, store := t.Context(), nodetest.Single(t).KV("")
		_, err := kv.MapOf[newer](store).Put(ctx, "ada", newer{1, true, []device{{"phone", "k"}}})
		require.NoError(t, err)

		_, err = kv.MapOf[older](store).Update(ctx, "ada", func(o *older) error { o.Logins++; return nil })
		require.NoError(t, err)
		_, err = kv.MapOf[older](store).Update(ctx, "ada", func(o *older) error { o.Devices[0].Name = "laptop"; return nil })
		require.ErrorIs(t, err, consensus.ErrInvalid)
		require.ErrorContains(t, err, `"Devices.Key"`)

		got, _, err := kv.MapOf[newer](store).Get(ctx, "ada")
		require.NoError(t, err)
		require.Equal(t, newer{2, true, []device{{"phone", "k"}}}, got)
	})
}

func TestTheResultOfAFunctionOfAnotherTypeIsNotReplayed(t *testing.T) {
	type receipt struct{ Cents int }
	type parcel struct{ Tracking string }
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		_, _, err := once.Do(t.Context(), n, "order", func(context.Context, lock.Token) (receipt, error) { return receipt{1999}, nil })
		require.NoError(t, err)
		_, replayed, err := once.Do(t.Context(), n, "order", func(context.Context, lock.Token) (*parcel, error) { return &parcel{}, nil })
		require.ErrorIs(t, err, once.ErrKeyReused)
		require.False(t, replayed)
	})
}

func TestATimeKeepsItsOffsetInAnotherSite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, w := t.Context(), nodetest.NewWAN(t)
		far, near := w.Cluster(1), w.Cluster(1)
		for name, c := range map[string]*nodetest.Cluster{"far": far, "near": near} {
			cfg := site.Config{Site: name, Secret: "ZK3QW7RT5YU2IO6PAS4DFGHJKL", Listen: c.GatewayAddr(0), Export: site.Export{Write: []string{site.All}}}
			if c == near {
				cfg.Join = []string{far.GatewayAddr(0)}
			}
			go func() { _ = site.Serve(ctx, c.Node(0), cfg) }()
		}
		sites := site.Open(near.Node(0))
		defer func() { _ = sites.Close() }()
		m := kv.MapOf[time.Time](sites.At("far").KV(""))

		_, err := m.Put(ctx, "k", justAfterMidnight)
		require.NoError(t, err)
		got, _, err := m.Get(ctx, "k")
		require.NoError(t, err)
		require.Equal(t, justAfterMidnight, got)
	})
}

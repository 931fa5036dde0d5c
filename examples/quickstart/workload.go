package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// workload is what one node does under -serve: the background work of an imaginary shop.
type workload struct {
	ctx   context.Context
	node  *node.Node
	index int
	wg    sync.WaitGroup
}

// startWorkload returns a function that stops the workload and waits for it.
func startWorkload(ctx context.Context, n *node.Node, index int) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	w := &workload{ctx: ctx, node: n, index: index}
	w.locks()
	w.elections()
	w.keys()
	if err := errors.Join(w.emails(), w.reports(), w.images(), w.orders()); err != nil {
		say("the workload of %s is incomplete: %v", n.Name(), err)
	}
	return func() {
		cancel()
		w.wg.Wait()
	}
}

// repeat calls f again and again, with a random pause of about the given length. Errors are
// expected here, because nodes are killed.
func (w *workload) repeat(pause time.Duration, f func(context.Context) error) {
	w.wg.Go(func() {
		for ok := true; ok; ok = sleep(w.ctx, about(pause)) {
			if err := f(w.ctx); err != nil && w.ctx.Err() == nil {
				slog.Info("workload call failed", "node", w.node.Name(), "err", err)
			}
		}
	})
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

func about(d time.Duration) time.Duration { return d/2 + rand.N(d) }

// busy stands for work that takes about d.
func busy(ctx context.Context, d time.Duration) error {
	sleep(ctx, about(d))
	return context.Cause(ctx)
}

func workers(n int) workqueue.Workers { return workqueue.Workers{N: n, Drain: time.Millisecond} }

func (w *workload) locks() {
	hold := func(name, label string, d time.Duration) error {
		return w.node.Mutex(name).Do(w.ctx, func(ctx context.Context, _ *lock.Hold) error { return busy(ctx, d) }, lock.WithOwner(label))
	}
	w.repeat(2*time.Second, func(context.Context) error { return hold("inventory/rebuild", "indexer", time.Second) })
	w.repeat(1500*time.Millisecond, func(context.Context) error {
		return hold("ledger/"+[]string{"eur", "usd"}[rand.N(2)], "billing", time.Second)
	})
	for range 2 {
		w.repeat(100*time.Millisecond, func(context.Context) error {
			return hold(fmt.Sprintf("order/%d", 1000+rand.N(60)), "checkout", 300*time.Millisecond)
		})
	}
	w.repeat(500*time.Millisecond, func(ctx context.Context) error {
		h, err := w.node.Semaphore("exports", 2).Acquire(ctx, 1)
		if err != nil {
			return err
		}
		return errors.Join(busy(ctx, 2*time.Second), h.Unlock(ctx))
	})
}

func (w *workload) elections() {
	for name, term := range map[string]time.Duration{"compactor": 8 * time.Second, "scheduler": time.Hour} {
		w.repeat(time.Second, func(ctx context.Context) error {
			return w.node.Election(name).Run(ctx, func(ctx context.Context, _ *election.Leadership) error { return busy(ctx, term) })
		})
	}
}

func (w *workload) keys() {
	w.repeat(time.Minute, func(ctx context.Context) error {
		config := w.node.KV("config/")
		_, err1 := config.Put(ctx, "features/new-checkout", []byte(`{"enabled":true,"rollout":0.25,"regions":["eu","us"]}`))
		_, err2 := config.Put(ctx, "features/gift-cards", []byte(`{"enabled":false}`))
		_, err3 := config.Put(ctx, "banner", []byte("Free shipping this week"))
		return errors.Join(err1, err2, err3)
	})
	w.repeat(2*time.Second, func(ctx context.Context) error {
		entry := fmt.Appendf(nil, `{"addr":%q,"load":%.2f}`, w.node.Addr(), rand.Float64())
		_, err := w.node.KV("services/api/").Put(ctx, w.node.Name(), entry, kv.TTL(6*time.Second))
		return err
	})
}

type email struct {
	To, Template string
	Bounces      bool
}

// emails is a durable queue whose load comes in waves, with retries and a few dead letters.
func (w *workload) emails() error {
	q, err := workqueue.Open[email](w.node, "emails", workqueue.Config{MaxAttempts: 3, MaxReady: 5000, Retention: time.Minute, DeadRetention: 10 * time.Minute})
	if err != nil {
		return err
	}
	w.repeat(time.Second, func(ctx context.Context) error {
		return q.Handle(ctx, func(ctx context.Context, t *workqueue.Task[email]) error {
			if t.Payload.Bounces {
				return fmt.Errorf("smtp: 550 mailbox %s is unavailable", t.Payload.To)
			}
			return busy(ctx, 120*time.Millisecond)
		}, workers(2))
	})
	w.repeat(200*time.Millisecond, func(ctx context.Context) error {
		wave := 2.7 + 2*math.Sin(time.Since(began).Seconds()/3)
		for range int(wave + rand.Float64()) {
			mail := email{fmt.Sprintf("customer%d@example.com", rand.N(9000)), "receipt", rand.N(300) == 0}
			if _, err := q.Submit(ctx, mail); err != nil {
				return err
			}
		}
		return nil
	})
	return nil
}

// reports is a durable queue with a schedule and delayed tasks.
func (w *workload) reports() error {
	q, err := workqueue.Open[string](w.node, "reports", workqueue.Config{Retention: 5 * time.Minute})
	if err != nil {
		return err
	}
	w.repeat(time.Second, func(ctx context.Context) error {
		return q.Handle(ctx, func(ctx context.Context, t *workqueue.Task[string]) error {
			for page := int64(1); page <= 10 && busy(ctx, 400*time.Millisecond) == nil; page++ {
				t.SetProgress(workqueue.TaskProgress{Done: page, Total: 10})
			}
			return errors.Join(context.Cause(ctx), t.SetResult(t.Payload+".pdf"))
		}, workers(1))
	})
	w.repeat(30*time.Second, func(ctx context.Context) error {
		_, err := q.Submit(ctx, "stock-"+w.node.Name(), workqueue.Delay(time.Minute))
		name := func(tick time.Time) string { return "sales-" + tick.Format("150405") }
		return errors.Join(err, q.Cron(ctx, "sales", workqueue.Every(10*time.Second), name, workqueue.RunOnce))
	})
	return nil
}

// images is a volatile queue. Each node gets bursts of another size, which the others steal.
func (w *workload) images() error {
	q, err := workqueue.Open[thumbnail](w.node, "thumbnails", workqueue.Config{Mode: workqueue.Volatile})
	if err != nil {
		return err
	}
	w.repeat(time.Second, func(ctx context.Context) error {
		return q.Handle(ctx, func(ctx context.Context, _ *workqueue.Task[thumbnail]) error { return busy(ctx, 25*time.Millisecond) }, workers(3))
	})
	w.repeat(4*time.Second, func(ctx context.Context) error {
		for k := range 300 / (w.index + 1) {
			if _, err := q.Submit(ctx, thumbnail{k}); err != nil {
				return err
			}
		}
		return nil
	})
	return nil
}

type order struct {
	Items int
	Cents int
}

// orders is a saga. Some runs are declined and undone, and a few get stuck until they are redriven.
func (w *workload) orders() error {
	step := func(oneIn int, failure error) func(context.Context, saga.Call, *order) error {
		return func(ctx context.Context, _ saga.Call, _ *order) error {
			if err := busy(ctx, 1500*time.Millisecond); err != nil || rand.N(oneIn) > 0 {
				return err
			}
			return failure
		}
	}
	s, err := saga.Open(w.node, "orders", saga.Config{Retain: time.Minute},
		saga.Step[order]{Name: "reserve", Do: step(1, nil), Undo: step(1, nil)},
		saga.Step[order]{Name: "charge", Do: step(6, saga.Fail(errors.New("the card was declined"))), Undo: step(1, nil)},
		saga.Step[order]{Name: "ship", Do: step(15, errors.New("the carrier does not answer")), Final: true, Attempts: 1})
	if err != nil {
		return err
	}
	w.repeat(time.Second, func(ctx context.Context) error { return s.Handle(ctx, workers(4)) })
	w.repeat(5*time.Second, func(ctx context.Context) error {
		return s.Start(ctx, fmt.Sprintf("order-%06x", rand.N(1<<24)), order{1 + rand.N(4), 500 + rand.N(9000)})
	})
	return nil
}

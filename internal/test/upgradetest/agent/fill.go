package main

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

const day = 24 * time.Hour

// fill stores something in every part of the state, for the golden files that
// node/formats_test.go reads.
func fill(ctx context.Context, n *node.Node) error {
	store := n.KV("golden/")
	_, _, onceErr := once.Do(ctx, n, "charge", func(context.Context, lock.Token) (string, error) { return "receipt 17", nil })
	return errors.Join(
		onceErr,
		errorOf(store.Put(ctx, "plain", []byte("first"))),
		errorOf(store.Put(ctx, "plain", []byte("second"))),
		errorOf(store.Put(ctx, "with ttl", []byte("größe"), kv.TTL(day))),
		errorOf(store.Put(ctx, "deleted", nil)),
		errorOf(store.Delete(ctx, "deleted")),
		errorOf(store.Append(ctx, "list/", []byte{0, 255})),
		errorOf(n.Counter("visits").Add(ctx, 40, counter.OnceKey("first visits"))),
		errorOf(n.Counter("visits").Add(ctx, 2)),
		errorOf(n.Counter("ids").Next(ctx)),
		errorOf(n.Limiter("api", limit.Limit{Rate: 10, Per: 365 * day, Mode: limit.Strict}).Allow(ctx, "user", 3)),
		n.Latch("ready", 2).CountDown(ctx),
		n.Fence().Admit(ctx, "printer", 41),
		fillLocks(ctx, n),
		fillQueue(ctx, n),
		fillSecond(ctx, n),
		fillThird(ctx, n),
	)
}

func errorOf[T any](_ T, err error) error { return err }

func fillLocks(ctx context.Context, n *node.Node) error {
	for range 3 {
		if err := n.Mutex("free").Do(ctx, func(context.Context, *lock.Hold) error { return nil }); err != nil {
			return err
		}
	}
	s, err := n.Session(ctx, time.Hour)
	if err != nil {
		return err
	}
	return errors.Join(
		errorOf(n.Mutex("held").Lock(ctx, lock.WithSession(s), lock.WithOwner("batch job"))),
		errorOf(n.Semaphore("pool", 5).Acquire(ctx, 2, lock.WithSession(s))),
		s.Suspend(ctx),
	)
}

func fillQueue(ctx context.Context, n *node.Node) error {
	q, err := workqueue.Open[string](n, "jobs", workqueue.Config{})
	if err != nil {
		return err
	}
	for _, outcome := range []error{nil, workqueue.Dead(errors.New("bad input")), workqueue.RetryAfter(day, errors.New("busy"))} {
		if _, err := q.Submit(ctx, "attempted"); err != nil {
			return err
		}
		task, err := q.Reserve(ctx, time.Hour)
		if err != nil {
			return err
		}
		if outcome == nil {
			err = task.Ack(ctx)
		} else {
			err = task.Nack(ctx, outcome)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(
		errorOf(q.Submit(ctx, "delayed", workqueue.Delay(day))),
		errorOf(q.Submit(ctx, "ordinary", workqueue.Unique("only one", 0))),
		errorOf(q.Submit(ctx, "urgent", workqueue.Priority(9))),
	)
}

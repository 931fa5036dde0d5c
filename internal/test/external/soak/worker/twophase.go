//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

const decisionPrefix = "decided/"

var participants = []participant{event.Orders, event.Stock}

func startTwoPhase(ctx context.Context, w *worker) error {
	byName := map[string]twophase.Participant{}
	for _, p := range participants {
		if err := p.create(); err != nil {
			return err
		}
		byName[string(p)] = p
	}
	c, err := twophase.Open(w.node, "soak", byName, twophase.Config{})
	if err != nil {
		return err
	}
	w.serve(ctx, "two-phase recovery", func() error { return c.Run(ctx) })
	w.write(ctx, 6*time.Second, func(ctx context.Context) {
		call := begin(event.Event{Kind: event.Commit, ID: unique()})
		finish(call, c.Do(ctx, func(ctx context.Context, tx *twophase.Tx) error { return prepareAll(ctx, tx, call.ID) }))
	})
	w.finals = append(w.finals, func(ctx context.Context) error { return recordBranches(ctx, c, w.node.KV(decisionPrefix)) })
	return nil
}

func prepareAll(ctx context.Context, tx *twophase.Tx, name string) error {
	tx.KV(func(tx *kv.Tx) error {
		tx.Put(decisionPrefix+name, nil)
		return nil
	})
	for _, p := range participants {
		err := tx.Prepare(ctx, string(p), func(ctx context.Context, id twophase.ID) error { return p.prepare(ctx, id, name) })
		if err != nil {
			return err
		}
		if rand.N(15) == 0 {
			return errPlanned
		}
	}
	return nil
}

// recordBranches waits for recovery, and records the outcome of each part of each transaction.
func recordBranches(ctx context.Context, c *twophase.Coordinator, decisions *kv.KV) error {
	err := until(ctx, func() error {
		open, err := c.InDoubt(ctx)
		if len(open) > 0 {
			return fmt.Errorf("branches are still in doubt: %v", open)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, p := range participants {
		if err := p.report(); err != nil {
			return err
		}
	}
	for e, err := range decisions.Scan(ctx, "") {
		if err != nil {
			return err
		}
		record(event.Event{Kind: event.Branch, Key: event.DecisionKey, ID: e.Key, Value: event.Committed})
	}
	return nil
}

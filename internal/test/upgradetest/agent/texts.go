//go:build upgrade && !release1 && !release2 && !release3 && !release4 && !release5 && !release6

package main

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	wq "github.com/clatter-go/clatter/workqueue"
)

// textTasks are the tasks of the queue "texts", in the order of their IDs. Those without an error are delayed.
var textTasks = []struct{ payload, err string }{
	{"order 1", "connection refused"},
	{"order 2", "no such mailbox"},
	{"order 3", "connection refused"},
	{"order 4", "quota exceeded"},
	{"order 5", ""},
	{"order 6", ""},
}

// textsCommand runs a step of the test of filters by text, which an older leader would ignore.
func textsCommand(ctx context.Context, n *node.Node, command string) error {
	q := must(wq.Open[string](n, "texts", wq.Config{}))
	switch command {
	case "fill":
		fillTexts(ctx, q)
	case "refused":
		expectTextsRefused(ctx, q)
	case "select":
		expectTextsToSelect(ctx, q)
	default:
		return fmt.Errorf("unknown command \"texts %s\"", command)
	}
	return nil
}

func fillTexts(ctx context.Context, q *wq.Queue[string]) {
	for _, t := range textTasks {
		if t.err == "" {
			must(q.Submit(ctx, t.payload, wq.Delay(late)))
			continue
		}
		must(q.Submit(ctx, t.payload))
		check(must(q.Reserve(ctx, late)).Nack(ctx, wq.Dead(errors.New(t.err))))
	}
}

// expectTextsRefused requires that each call with a text fails, and leaves the tasks as fillTexts made them.
func expectTextsRefused(ctx context.Context, q *wq.Queue[string]) {
	for _, f := range []wq.Filter{{ErrContains: "mailbox"}, {PayloadContains: "order 2"}} {
		for call, err := range map[string]error{
			"Purge":     errorOf(q.Purge(ctx, f)),
			"Redrive":   errorOf(q.Redrive(ctx, f)),
			"CancelAll": errorOf(q.CancelAll(ctx, f, "not needed")),
			"RunAllNow": errorOf(q.RunAllNow(ctx, f)),
			"List":      errorOf(firstPair(q.List(ctx, f))),
		} {
			expectError(call+" by text", err, consensus.ErrVersion)
		}
	}
	expectError("Ends", errorOf(firstPair(q.Ends(ctx, ""))), consensus.ErrVersion)
	expectError("CronRuns", errorOf(q.CronRuns(ctx, "report")), consensus.ErrVersion)

	expectEqual("tasks", statesOf(ctx, q, wq.Filter{}), []string{"dead", "dead", "dead", "dead", "scheduled", "scheduled"})
}

// expectTextsToSelect requires that each call with a text changes exactly its matches. The dead tasks have ended
// before the cluster was finalized.
func expectTextsToSelect(ctx context.Context, q *wq.Queue[string]) {
	gap, err := firstPair(q.Ends(ctx, ""))
	expectError("the ends before version 7", err, wq.ErrGap)
	expectEqual("missed ends", gap.Missed, 4)

	expectEqual("matches", statesOf(ctx, q, wq.Filter{ErrContains: "refused"}), []string{"dead", "dead"})
	expectEqual("purged without a match", must(q.Purge(ctx, wq.Filter{ErrContains: "Refused"})), 0)
	expectEqual("redriven", must(q.Redrive(ctx, wq.Filter{ErrContains: "refused"})), 2)
	expectEqual("cancelled", must(q.CancelAll(ctx, wq.Filter{PayloadContains: "order 5"}, "not needed")), 1)
	expectEqual("purged", must(q.Purge(ctx, wq.Filter{ErrContains: "mailbox"})), 1)
	expectEqual("tasks", statesOf(ctx, q, wq.Filter{}), []string{"ready", "ready", "dead", "cancelled", "scheduled"})

	expectEqual("the end after the gap", must(firstPair(q.Ends(ctx, gap.Cursor))).Task.State, "cancelled")
}

func statesOf(ctx context.Context, q *wq.Queue[string], f wq.Filter) (states []string) {
	for _, t := range collect(q.List(ctx, f)) {
		states = append(states, t.State)
	}
	return states
}

// firstPair returns the first pair of a sequence, or zero values if it has none.
func firstPair[T any](seq iter.Seq2[T, error]) (v T, err error) {
	for v, err = range seq {
		break
	}
	return v, err
}

//go:build upgrade && !release1 && !release2

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// refusedReceipts counts the attempts of this process that found no memory for their receipt.
var refusedReceipts atomic.Int64

// mailCommand runs a command on the queue "mail", whose tasks fill the memory.
func mailCommand(ctx context.Context, n *node.Node, command string) (string, error) {
	mail := must(workqueue.Open[[]byte](n, "mail", workqueue.Config{}))
	switch command {
	case "limit":
		return "null", n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 64<<20)
	case "fan-out":
		return number(fanOut(ctx, n, mail), nil)
	case "submit":
		return "null", errorOf(mail.Submit(ctx, nil))
	case "work":
		go func() { log.Print(storeReceipts(context.WithoutCancel(ctx), n, mail)) }()
		return "null", nil
	case "refused":
		return number(refusedReceipts.Load(), nil)
	case "done":
		return number(int64(must(mail.Stats(ctx)).Succeeded), nil)
	case "receipts":
		var count int64
		for _, err := range n.KV("receipts/").Scan(ctx, "") {
			check(err)
			count++
		}
		return number(count, nil)
	}
	return "", fmt.Errorf("unknown command \"mail %s\"", command)
}

// fanOut lets an accepted task submit ever smaller tasks until the memory is full, and returns their number.
func fanOut(ctx context.Context, n *node.Node, mail *workqueue.Queue[[]byte]) (count int64) {
	campaigns := must(workqueue.Open[[]byte](n, "campaigns", workqueue.Config{}))
	must(campaigns.Submit(ctx, nil))
	campaign := must(campaigns.Reserve(ctx, patience))

	for size := 512 << 10; size > 0; {
		_, err := mail.Submit(campaign.Context(), make([]byte, size))
		if errors.Is(err, workqueue.ErrFull) || errors.Is(err, consensus.ErrOverloaded) {
			size /= 2
			continue
		}
		check(err)
		count++
	}

	check(campaign.Ack(ctx))
	return count
}

// storeReceipts handles each task by storing a key, which is larger than what a restarted node frees.
func storeReceipts(ctx context.Context, n *node.Node, mail *workqueue.Queue[[]byte]) error {
	return mail.Handle(ctx, func(ctx context.Context, t *workqueue.Task[[]byte]) error {
		_, err := n.KV("receipts/").Put(ctx, string(t.ID), make([]byte, 32<<10))
		if errors.Is(err, consensus.ErrOverloaded) {
			refusedReceipts.Add(1)
		}
		return err
	}, workqueue.Workers{N: 1, Drain: time.Second})
}

package turn

import (
	"context"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	minPause = 100 * time.Microsecond // between two queries
	maxPause = 25 * time.Millisecond

	// resendAfter is how long a queue may stand still before a waiter sends its claim again. The
	// cluster's clock advances only with commands, so this is what ends the turn of a dead node.
	resendAfter = lengthStep / 2
	// giveUpAfter is how long a queue may stand still before a waiter tries without a turn. It is
	// longer than any turn.
	giveUpAfter = MaxAttempt + 2*lengthStep
)

// await queues a claim unless the cluster has it already, and polls until its turn has come. The
// cluster cannot push that news, because events are replicated state and turns are not.
// It returns false if ctx ends, a request fails or the queue stands still for giveUpAfter.
func (qs *Queues) await(ctx context.Context, q *queue, claim command.Turn, writes bool) bool {
	send := qs.complete(q, &claim, writes)
	var ahead uint64
	rivals := false
	moved, sent := time.Now(), time.Now()
	for {
		if send {
			if !qs.send(ctx, q, &claim) {
				return false
			}
			sent = time.Now()
		}
		res, err := qs.cluster.Query(ctx, &command.Query{Kind: command.QueryTurn, Name: claim.Keys[0], Seq: claim.ID})
		if err == nil && res.Code == command.NotFound && !send { // it ran out, or the replica has restarted
			send = true
			continue
		}
		var place command.TurnPlace
		if err != nil || res.Code != command.OK || command.Decode(res.Body, &place) != nil {
			return false
		}
		rivals = rivals || place.Rivals
		qs.mu.Lock()
		q.rivals, q.heard = rivals, time.Now()
		qs.mu.Unlock()
		if place.Ahead == 0 {
			return true
		}
		if place.Ahead != ahead {
			ahead, moved = place.Ahead, time.Now()
		}
		if time.Since(moved) > giveUpAfter || !wait.Sleep(ctx, min((minPause+time.Since(moved)/8)*time.Duration(ahead), maxPause)) {
			return false
		}
		send = min(time.Since(moved), time.Since(sent)) > resendAfter
	}
}

// complete decides whether the claim stays queued after its turn, and reports whether it must be sent.
// A single caller without rivals lets it end, and so returns to transactions without turns. So does
// one that only reads, because its next call will not wait for a turn.
func (qs *Queues) complete(q *queue, claim *command.Turn, writes bool) (send bool) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	claim.Again = claim.Again || q.callers > 1 || writes && q.reused && q.rivals
	return !claim.Again || !q.claim.Again || claim.Length != q.claim.Length || !slices.Equal(claim.Keys, q.claim.Keys)
}

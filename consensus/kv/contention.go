package kv

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/turn"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/wait"
)

// contention decides when a transaction that met a conflict runs again. The caller nearest to the
// leader wins every race, so callers that keep losing take turns, and others that learn of this from
// their reads join them. Until the first conflict it costs no request and no allocation.
type contention struct {
	kv        *KV
	began     time.Time // of the present run
	conflicts outcome.Conflicts
	changed   []string // the keys that have caused conflicts
	caller    turn.Caller
	waited    bool // it has asked for a turn
	committed bool
}

// begin starts a run.
func (c *contention) begin(ctx context.Context) *Tx {
	c.began = time.Now()
	return &Tx{ctx: ctx, kv: c.kv, reads: map[string]seen{}}
}

// end gives up the call's place in the queue.
func (c *contention) end() {
	if c.conflicts.Count > 0 {
		c.caller.Done(c.committed, time.Since(c.began))
	}
}

// claimed returns a key that the run would change while others are queued for it, or "". A call yields
// to them only once: after that it runs in its own turn, or cannot get one.
func (c *contention) claimed(tx *Tx) string {
	for i := range tx.writes {
		key := tx.writes[i].op.Key
		if !c.waited && tx.reads[key].mark == command.KeyClaimed && time.Since(c.began) <= turn.MaxAttempt {
			return key
		}
	}
	return ""
}

// retry records a conflict on key and waits until the transaction should run again. It fails if ctx
// ends first.
func (c *contention) retry(ctx context.Context, tx *Tx, key string) error {
	c.conflicts.Add("key", key, c.began)
	took := time.Since(c.began)
	read := tx.reads[key]
	first := c.conflicts.Count == 1 // there is usually only one other writer, and it is done
	if read.mark != 0 {
		queues, attempt := turn.Of(c.kv.keeper), c.attempt(tx, key, took)
		if !first || read.mark == command.KeyClaimed || queues.Recent(attempt) {
			c.waited = true
			asked := time.Now()
			granted := c.caller.Wait(ctx, queues, attempt)
			c.conflicts.Waited(asked, c.caller.Heard())
			if granted {
				return nil
			}
		}
	}
	// Without turns the pauses double. If a thousand callers ran again at once after each commit, they
	// would need half a million runs.
	if !first {
		paused := time.Now()
		wait.Sleep(ctx, rand.N(1+min(took<<min(c.conflicts.Count-1, 10), time.Second)))
		c.conflicts.Waited(paused, time.Now())
	}
	if ctx.Err() != nil {
		return c.explain(ctx, fmt.Errorf("transaction: %w", c.kv.keeper.Unserved(ctx)))
	}
	return nil
}

// explain names the conflicts in the error of a call whose ctx has ended.
func (c *contention) explain(ctx context.Context, err error) error {
	return c.conflicts.Explain(ctx, "transaction", err)
}

// attempt describes a run that met a conflict on key. It leaves out keys that were only read and have
// caused no conflict, or transactions that share a setting would queue behind each other.
func (c *contention) attempt(tx *Tx, key string, took time.Duration) turn.Attempt {
	c.changed = slices.DeleteFunc(c.changed, func(old string) bool {
		_, read := tx.reads[old]
		return !read || old == key
	})
	c.changed = append(c.changed, key)
	a := turn.Attempt{Key: key, Changed: c.changed, Took: took}
	for i := range tx.writes {
		if _, read := tx.reads[tx.writes[i].op.Key]; read {
			a.Written = append(a.Written, tx.writes[i].op.Key)
		}
	}
	slices.Sort(a.Written)
	a.Written = slices.Compact(a.Written)
	return a
}

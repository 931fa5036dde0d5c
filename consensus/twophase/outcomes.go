package twophase

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
)

// A transaction's outcome key says what a missing record means. The decision writes it as "commit", so that
// deleting the record by hand reverses nothing. It is deleted once the branches' ends are durable.
//
// PostgreSQL can report a commit that its standby lacks, for instance when statement_timeout ends the
// wait for it. After a failover that branch is prepared again, so a missing key does not prove an abort.
// A coordinator with PostgreSQL participants therefore writes the key as "abort" with the open record, and a
// PostgreSQL branch with neither key is left to an operator.
const (
	outcomesDir = "outcome/" // below a coordinator's records

	// trackedMark begins the transactions that can have an outcome key. Some of older releases lack it.
	trackedMark = "02dc02dc"

	keepUnfinished = 7 * 24 * time.Hour // after a crash, or if a participant is down
	keepFinished   = 6 * time.Hour      // if nothing shows that the end is durable
	keepUnanswered = 15 * time.Minute   // if a PREPARE TRANSACTION may still arrive

	maxUnconfirmed = 4096 // beyond it, the oldest outcome keys are left to expire
)

func isTracked(transaction string) bool { return strings.HasPrefix(transaction, trackedMark) }

// recordsAborts reports whether a transaction has an outcome key from its start.
func (c *Coordinator) recordsAborts() bool { return len(c.bySQL) > 0 }

func (r records) outcomeKey(transaction string) string { return r.dir + outcomesDir + transaction }

// outcome reads an outcome key. It counts only if an earlier read has found no record.
func (r records) outcome(ctx context.Context, transaction string) (State, error) {
	e, err := r.store.Get(ctx, r.outcomeKey(transaction))
	if s := State(e.Value); s == StateCommit || s == StateAbort {
		return s, err
	}
	if errors.Is(err, kv.ErrNotFound) {
		err = nil
	}
	return StateUnknown, err
}

// retirement is what stays of a finished transaction. With the zero value, nothing does.
type retirement struct {
	outcome State
	keep    time.Duration
}

// retire deletes a record and updates its outcome key, in at most two operations.
func (r records) retire(t *kv.Tx, transaction string, how retirement, conditions ...kv.PutOption) {
	t.Delete(r.key(transaction), conditions...)
	switch {
	case !isTracked(transaction):
	case how.keep == 0:
		t.Delete(r.outcomeKey(transaction))
	default:
		t.Put(r.outcomeKey(transaction), []byte(how.outcome), kv.TTL(how.keep))
	}
}

// server is one run of a PostgreSQL server, and so one write-ahead log.
type server struct{ system, started int64 }

// durability finds out when the end of a branch has become durable. Standbys receive the log in order,
// and PREPARE TRANSACTION waits for the synchronous ones regardless of statement_timeout. So a
// successful one confirms everything that ended on its server before it was sent.
type durability struct {
	mu          sync.Mutex
	unconfirmed []unconfirmed // oldest first
}

type unconfirmed struct {
	transaction string
	ended       time.Time
	servers     []server // that have yet to confirm it
}

// add notes a transaction that has just ended its branches on the servers, and returns the earlier
// ones that it confirms.
func (d *durability) add(transaction string, began time.Time, servers []server) (durable []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	left := d.unconfirmed[:0]
	for _, u := range d.unconfirmed[max(len(d.unconfirmed)-maxUnconfirmed, 0):] {
		if u.ended.Before(began) {
			u.servers = slices.DeleteFunc(u.servers, func(s server) bool { return slices.Contains(servers, s) })
		}
		if len(u.servers) == 0 {
			durable = append(durable, u.transaction)
		} else if began.Sub(u.ended) < keepFinished {
			left = append(left, u)
		}
	}
	left = append(left, unconfirmed{transaction, time.Now(), servers})
	d.unconfirmed = left
	return durable
}

// retire removes the keys of a transaction whose branches have all ended.
func (tx *Tx) retire(ctx context.Context, outcome State) {
	c, transaction := tx.c, tx.fields.transaction
	how, unanswered := retirement{outcome: outcome}, false
	var servers []server
	for _, b := range tx.branches {
		if _, ok := sqlOf(c.parts[b.part]); !ok || b.absent {
			continue
		}
		o, voted := parseIdentity(b.identity)
		servers, unanswered = append(servers, server{o.system, o.started}), unanswered || !voted
	}
	if unanswered {
		how.keep = keepUnanswered
	} else if len(servers) > 0 {
		how.keep = keepFinished
	}
	// Tasks wait for the record's deletion, so it does not wait for a batch.
	if !tx.holdsTasks || outcome != StateCommit || c.records.retireAll(context.WithoutCancel(ctx), map[string]retirement{transaction: how}) != nil {
		c.cleanup.add(tx.session, c.records, transaction, how)
	}
	if how.keep == keepFinished {
		for _, durable := range c.durability.add(transaction, tx.began, servers) {
			c.cleanup.add(tx.session, c.records, durable, retirement{})
		}
	}
}

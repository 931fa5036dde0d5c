package workqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/machine"
)

// demands is what few tasks ask for: of the nodes that run them, and of other tasks.
type demands struct {
	labels map[string]string
	choosy bool // Affinity was given
	soft   bool
	after  []TaskID

	fairKey string
	fair    bool // FairKey was given

	inTx bool // InTx was given
	tx   *kv.Tx
	ids  []*TaskID
}

func (s *spec) demand() *demands {
	if s.demands == nil {
		s.demands = &demands{}
	}
	return s.demands
}

// demandedBy is the option that asked for something.
func demandedBy(d *demands) string {
	switch {
	case d.inTx:
		return "InTx"
	case d.choosy:
		return "Affinity"
	case d.fair:
		return "FairKey"
	}
	return "After"
}

// Affinity asks for a node that has all these labels: those of node.Config.Labels, and
// "node" and "zone", which every node has unless its own labels say otherwise. With hard no
// other node gets the task: while there is none it waits, and a [Deadline] is what ends that.
// Without, another one that is ready gets it if no such node is. Keys and values have 64 bytes
// at most, and a queue's unfinished tasks 1000 different demands ([ErrFull]). Durable queues only.
func Affinity(labels map[string]string, hard bool) TaskOption {
	labels = maps.Clone(labels) // a schedule reads them at each tick
	return func(s *spec) {
		d := s.demand()
		d.labels, d.choosy, d.soft = labels, true, !hard
	}
}

// After keeps the task from starting until all of these are done, 100 at most. They are tasks
// of any durable queue. If one of them is dead or cancelled, or will be, this one is dead.
// [ErrNotFound]: one of them is forgotten, so nobody knows whether it has succeeded. Durable
// queues only.
func After(ids ...TaskID) TaskOption {
	return func(s *spec) {
		d := s.demand()
		d.after = append(d.after, ids...)
	}
}

// InTx submits the task with a transaction of the key-value store: it is there if the
// transaction commits, and else it never was. Call Submit in the transaction's function; it
// returns "", because the task has no id yet. Each of id is set when [kv.KV.Txn] returns nil, or
// consensus.Retry does.
//
//	_, err = n.KV("orders/").Txn(ctx, func(tx *kv.Tx) error {
//		tx.Put(order.ID, paid)
//		_, err := mails.Submit(ctx, receipt, workqueue.InTx(tx))
//		return err
//	})
//
// A queue that refuses the task refuses the transaction: Txn returns [ErrFull] or [ErrNotFound].
// A Unique key that is taken does not, and id is that of the earlier task. Durable queues only,
// and not for the tasks of a SubmitAll: what one transaction submits is one commit anyway.
func InTx(tx *kv.Tx, id ...*TaskID) TaskOption {
	return func(s *spec) {
		d := s.demand()
		d.inTx, d.tx, d.ids = true, tx, id
	}
}

// MaxAttempts is how many attempts of the task may fail until it is dead, 1 to 1 000 000. It goes
// before the [Config] of whatever node runs the task:
//
//	reports.Submit(ctx, yearly, workqueue.MaxAttempts(3), workqueue.Timeout(time.Hour))
func MaxAttempts(n int) TaskOption { return func(s *spec) { s.own.attempts, s.counted = n, true } }

// Timeout is after how long the handler's ctx ends, at most 365 days. It goes before the [Config]
// of whatever node runs the task; one that is reserved has the time that [Queue.Reserve] says.
func Timeout(d time.Duration) TaskOption { return func(s *spec) { s.own.timeout, s.timed = d, true } }

// allowance is what a task has, of its own or by a Config.
type allowance struct {
	attempts int
	timeout  time.Duration
}

const (
	mostAttempts = 1_000_000
	mostTime     = 365 * 24 * time.Hour
)

// checkOwn refuses also what an option sets to 0, which would be none.
func (s *spec) checkOwn() error {
	var errs []error
	if s.counted && (s.own.attempts < 1 || s.own.attempts > mostAttempts) {
		errs = append(errs, invalid("MaxAttempts", "is %d, not 1 to %d", s.own.attempts, mostAttempts))
	}
	if s.timed && (s.own.timeout <= 0 || s.own.timeout > mostTime) {
		errs = append(errs, invalid("Timeout", "is %v, not above 0 and at most %v", s.own.timeout, mostTime))
	}
	return errors.Join(errs...)
}

// kept returns nil for what nearly all tasks have, nothing of their own: it takes no room then.
func (a allowance) kept() *allowance {
	if a == (allowance{}) {
		return nil
	}
	return new(a)
}

// allowance is what the task has of its own.
func (j *job) allowance() allowance {
	if j.own == nil {
		return allowance{}
	}
	return *j.own
}

// allowed is what holds for an attempt: where the task has nothing of its own, the Config.
func (j *job) allowed(c *options) allowance {
	own := j.allowance()
	return allowance{cmp.Or(own.attempts, c.MaxAttempts), cmp.Or(own.timeout, c.Timeout)}
}

const (
	maxLabel = 64
	maxAfter = 100
)

// checkDemands refuses what no node and no task could ever meet.
func checkDemands(d *demands) error {
	if d == nil {
		return nil
	}
	var errs []error
	if d.fair {
		errs = append(errs, checkText("fairness key", d.fairKey))
	}
	if d.choosy && len(d.labels) == 0 {
		errs = append(errs, invalid("Affinity", "has no label"))
	}
	if d.inTx && d.tx == nil || slices.Contains(d.ids, nil) {
		errs = append(errs, invalid("InTx", "has nil for the transaction, or for where its id is to go"))
	}
	for k, v := range d.labels {
		if k == "" || len(k) > maxLabel || len(v) > maxLabel || strings.Contains(k, "=") || !utf8.ValidString(k+v) {
			errs = append(errs, invalid("Affinity", "asks for %.80q, a label that no node can have", k+"="+v))
		}
	}
	if len(d.after) > maxAfter {
		errs = append(errs, invalid("After", "has %d tasks, at most %d are allowed", len(d.after), maxAfter))
	}
	for _, id := range d.after {
		if _, ok := parseDurableID(id); !ok {
			errs = append(errs, invalid("After", noTask, string(id)))
		}
	}
	return errors.Join(errs...)
}

// addDemands adds the demands to a task.
func addDemands(t *machine.TaskSpec, d *demands) {
	if d == nil {
		return
	}
	t.Needs, t.Soft, t.FairKey = sortedLabels(d.labels), d.soft, d.fairKey
	for _, id := range d.after {
		n, _ := parseDurableID(id)
		t.After = append(t.After, n)
	}
}

// submitIn hands the task to its transaction.
func (d *durable) submitIn(ctx context.Context, s *taskSpec) error {
	if err := d.supports(ctx, *s); err != nil {
		return err
	}
	err := d.settings(ctx)
	// Txn returns this error, and a Retry that brings the settings through would pass for its commit.
	if errors.Is(err, consensus.ErrUnknown) && ctx.Err() != nil {
		return d.engine.ledger.Unserved(ctx)
	}
	if err != nil {
		return err
	}
	ids := s.demands.ids
	s.demands.tx.Submit(kv.Submission{
		Queue: d.queue, Task: ledgerTask(s, time.Now()),
		Taken: func(id machine.TaskID) {
			for _, to := range ids {
				*to = durableID(id)
			}
		},
		Refused:  func(res machine.Result) error { return fmt.Errorf("submit to %q: %w", d.queue, refused(res)) },
		Stripped: func() { d.metrics.CarryDropped(1) },
	})
	return nil
}

// sortedLabels is how the ledger compares labels.
func sortedLabels(labels map[string]string) []string {
	all := make([]string, 0, len(labels))
	for k, v := range labels {
		all = append(all, k+"="+v)
	}
	slices.Sort(all)
	return all
}

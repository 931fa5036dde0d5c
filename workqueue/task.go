package workqueue

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/wire"
)

// TaskID names a task in its queue for ever. It is text and may be stored. The id
// of a volatile task names the node that keeps it.
//
// Two forms, because the two kinds of queue are kept in two places: the ledger's number is
// unique in the cluster, while a node's number is unique only with the node and with that
// start of its engine.
type TaskID string

// durableID returns the ID of a durable task.
//
// A durable id is "d" and the ledger's number in hex; a volatile one is "v", the
// start of its node's engine, the number there, and the node's name.

func durableID(id machine.TaskID) TaskID {
	// Hex, since the number carries the cluster's incarnation in its top bits.
	return TaskID("d" + strconv.FormatUint(uint64(id), 16))
}

// parseDurableID returns the number in the ID of a durable task.
func parseDurableID(id TaskID) (machine.TaskID, bool) {
	hex, ok := strings.CutPrefix(string(id), "d")
	n, err := strconv.ParseUint(hex, 16, 64)
	return machine.TaskID(n), ok && err == nil
}

// namer makes the ids of the volatile tasks of one start of a node. All but the number is the same
// in them, and is written once.
type namer struct{ head, tail string }

// newNamer returns the namer of one start of a node.
func newNamer(node string, start uint64) namer {
	return namer{"v" + strconv.FormatUint(start, 36) + "-", "-" + node}
}

// id returns the ID of the task with that number.
func (n *namer) id(number uint64) TaskID {
	// strconv divides by a variable base, which takes several times as long.
	var digits [13]byte
	at := len(digits)
	for more := true; more; more = number > 0 {
		at--
		digits[at], number = "0123456789abcdefghijklmnopqrstuvwxyz"[number%36], number/36
	}
	return TaskID(n.head + string(digits[at:]) + n.tail)
}

// parseVolatileID returns the parts of the ID of a volatile task.
func parseVolatileID(id TaskID) (node string, start, number uint64, ok bool) {
	rest, ok := strings.CutPrefix(string(id), "v")
	// The name comes last, because node names may contain the separator.
	parts := strings.SplitN(rest, "-", 3)
	if !ok || len(parts) != 3 {
		return "", 0, 0, false
	}
	start, err := strconv.ParseUint(parts[0], 36, 64)
	number, err2 := strconv.ParseUint(parts[1], 36, 64)
	return parts[2], start, number, err == nil && err2 == nil
}

// Handler runs one attempt of a task. nil is done; see Snooze, RetryAfter, Dead and
// Discard; every other error, and a panic, is a failed attempt. ctx ends, with the
// cause, when the claim is lost (before anybody else can be given the task), the
// task is cancelled, its [Timeout] or [Workers].Drain has passed, or the node runs out of
// time to leave or is closed. Who ignores that must check Claim where it writes.
type Handler[T any] func(ctx context.Context, t *Task[T]) error

// Task is one attempt of a task. It is valid while its handler runs.
type Task[T any] struct {
	ID        TaskID
	Payload   T
	Attempt   int        // 1 is the first
	Claim     lock.Token // durable: grows with every assignment in the cluster, not by one; 0 in volatile queues
	OrderKey  string     // durable: tasks of one key run one at a time, in order
	Stolen    bool       // volatile: it was submitted on another node; durable: it is borrowed, under the claim of another. False after a transfer
	Submitted time.Time  // by the clock of the leader, or of the submitter's node

	job        *job
	result     []byte
	checkpoint []byte // the last one, of this attempt or an earlier one
}

// SetResult sets what Wait returns once the attempt has succeeded; the last call
// counts. v is encoded at once, at most 64 KiB.
func (t *Task[T]) SetResult(v any) (err error) {
	t.result, err = encode("result", v, maxResult)
	return err
}

// Checkpoint sets what the next attempt gets from Resume. v is encoded at once, at most
// 64 KiB. If this attempt ends by an error, a panic or Snooze the next one gets the last
// checkpoint. If its node is lost, it gets the last one that the ledger had: they are committed
// in the background, as a rule within 200 ms, one commit for all tasks of the node's queue. In
// a volatile queue it is lost with the node.
// Where the queue has no room for a longer one, the next attempt gets the one before.
func (t *Task[T]) Checkpoint(v any) error {
	b, err := encode("checkpoint", v, maxResult)
	if err != nil {
		return err
	}
	t.checkpoint = b
	saveCheckpoint(t.job, b)
	return nil
}

// Resume decodes the last checkpoint of an earlier attempt. False: there is none.
func (t *Task[T]) Resume(into any) (bool, error) {
	if len(t.job.checkpoint) == 0 {
		return false, nil
	}
	return true, wire.Unmarshal(t.job.checkpoint, into)
}

// encode returns v as msgpack. What it returns can be decoded everywhere: the
// limits of decoders are checked here.
func encode(what string, v any, limit int) ([]byte, error) {
	if err := checkType(what, reflect.TypeOf(v)); err != nil {
		return nil, err
	}
	return encodeChecked(what, v, limit)
}

// encodeChecked is encode for a value whose type is known to be encodable.
func encodeChecked(what string, v any, limit int) ([]byte, error) {
	b, err := wire.MarshalLimit(v, limit)
	if err != nil {
		return nil, unencodable(what, limit, err)
	}
	// Refused here, where the caller can still be told: a payload that only fails when it is
	// decoded would fail on every node, attempt after attempt.
	if err := wire.Check(b, wire.MaxElements); err != nil {
		return nil, unencodable(what, limit, fmt.Errorf("encode %T: %w", v, err))
	}
	return b, nil
}

// Result is the end of a task.
type Result struct {
	State    string // done, dead, discarded or cancelled
	Value    []byte // msgpack of what the handler set
	Err      string // "" when done
	Attempts int    // attempts started
	Node     string // that ran the last one
}

// Into decodes the value that the handler set into v. It is an error if the task
// did not succeed or has no value.
func (r Result) Into(v any) error {
	switch {
	// A value is never decoded from a task that did not succeed, or a zero value would be taken
	// for a result.
	case r.Err != "":
		return fmt.Errorf("task is %s after %d attempts: %s", r.State, r.Attempts, display.Text(r.Err))
	case len(r.Value) == 0:
		return fmt.Errorf("task is %s: its handler set no result", r.State)
	}
	return wire.Unmarshal(r.Value, v)
}

// TaskOption is an option of Submit and SubmitAll.
type TaskOption func(*spec)

// taskSpec is a task to be submitted.
type taskSpec struct {
	payload    []byte
	carry      string    // encoded observe.Task.Carry
	at         time.Time // zero: now
	priority   int
	deadline   time.Time // zero: none
	unique     string
	window     time.Duration
	orderKey   string
	own        allowance
	demands    *demands
	untilStart bool // the unique key is free once the task is assigned
	expiry     time.Duration
}

// spec is what the options of a task have set, before it is checked.
type spec struct {
	taskSpec
	once    string
	keyed   bool // Unique was given: an empty key is refused, and is not none
	ordered bool // OrderKey was given, likewise
	named   bool // OnceKey was given
	hasty   bool // Delay was negative
	counted bool // MaxAttempts was given
	timed   bool // Timeout was given
	expires bool // ExpireAfter was given
}

// Delay keeps the task from starting until d has passed. A negative d is an [*InvalidError].
func Delay(d time.Duration) TaskOption {
	return func(s *spec) { s.at, s.hasty = time.Now().Add(d), d < 0 }
}

// At keeps the task from starting before t, by this node's clock. An outage does not move it.
func At(t time.Time) TaskOption { return func(s *spec) { s.at = t } }

// Deadline keeps the task from being given to a node after t, by this node's clock: it is dead
// then, also if t passes during an outage or while Submit waits for a quorum.
func Deadline(t time.Time) TaskOption { return func(s *spec) { s.deadline = t } }

// Priority is 0 to 9, higher goes first; default 0. Durable queues only.
func Priority(p int) TaskOption { return func(s *spec) { s.priority = p } }

// Unique refuses a second task of the key for window from the first one's submit,
// cluster-wide: Submit returns the first one's id and ErrDuplicate. A window of 0 lasts until
// the first one has ended. A task that is dead or cancelled frees its key at once. Durable
// queues only.
func Unique(key string, window time.Duration) TaskOption {
	return func(s *spec) { s.unique, s.window, s.keyed, s.untilStart = key, window, true, false }
}

// OrderKey makes tasks of one key run one at a time, in the order of their submits. Durable queues
// only.
func OrderKey(key string) TaskOption { return func(s *spec) { s.orderKey, s.ordered = key, true } }

func (s *spec) check(m Mode) error {
	if s.hasty {
		return invalid("Delay", "is negative")
	}
	if err := s.checkOwn(); err != nil {
		return err
	}
	if m == Volatile {
		switch {
		case s.keyed:
			return invalid("Unique", ledgerOnly)
		case s.ordered:
			return invalid("OrderKey", ledgerOnly)
		case s.priority != 0:
			return invalid("Priority", ledgerOnly)
		case s.demands != nil:
			return invalid(demandedBy(s.demands), ledgerOnly)
		}
		return nil
	}
	var errs []error
	if s.priority < 0 || s.priority > 9 {
		errs = append(errs, invalid("Priority", "is %d, not 0 to 9", s.priority))
	}
	if s.keyed {
		errs = append(errs, checkText("unique key", s.unique))
		if s.window < 0 {
			errs = append(errs, invalid("Unique", "has a negative window"))
		}
	}
	if s.ordered {
		errs = append(errs, checkText("order key", s.orderKey))
	}
	return errors.Join(append(errs, checkDemands(s.demands))...)
}

// alone refuses the options of a Submit that make no sense for one task of many.
func (s *spec) alone() error {
	switch {
	case s.named:
		return invalid("OnceKey", "names a whole call: give it to SubmitAll, and not to one of its tasks")
	case s.demands != nil && s.demands.inTx:
		return invalid("InTx", "is for Submit: call that for each task, a transaction is one commit anyway")
	}
	return nil
}

package oncetable

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Window has the results of the keys that programs have chosen, from version.WholeOnceWindow on. Each is kept for
// Bounds.OnceSeconds of real time, and for at least MinAge of cluster time. Nothing drops one earlier: the machine
// refuses new calls instead.
//
// It stores hashes instead of keys, so the size of a record does not depend on the length of its key.
type Window struct {
	records  journal
	subjects subjects
	memory   uint64
	limit    *command.Bounds
}

// The heap that a record takes beside its result, with its place in the index, and likewise of a subject beside its name.
const (
	recordMemory  = 68
	subjectMemory = 112
)

// sweep is how many results count as one record of an entry's budget. Dropping one costs little.
const sweep = 32

const second = 1_000_000_000 // ns

// Len counts the results that are kept, including void ones.
func (w *Window) Len() int { return w.records.len }

// Memory estimates the heap that the results take.
func (w *Window) Memory() uint64 { return w.memory }

// Age returns the age of the oldest result at a real time, in seconds.
func (w *Window) Age(now uint64) uint64 {
	if w.Len() == 0 {
		return 0
	}
	return (now - min(now, w.records.oldest().real)) / second
}

// Seconds returns the length of the window.
func (w *Window) Seconds() uint64 { return min(w.limit.OnceSeconds, command.MostOnceSeconds) }

func idOf(key string) nameID {
	sum := sha256.Sum256([]byte(key))
	return nameID(sum[:])
}

func shorten(digest []byte) shortSum {
	sum := sha256.Sum256(digest)
	return shortSum(sum[:])
}

// end returns the cluster time at which a result expires, unless an outage comes first.
func (w *Window) end(r *record, realClock *table.RealClock) (clock uint64, some bool) {
	clock, some = realClock.ClockAt(table.Later(r.real, w.Seconds()*second))
	return max(clock, table.Later(r.clock, MinAge)), some
}

func (w *Window) expired(a *table.Step, r *record) bool {
	end, some := w.end(r, &a.Real)
	return some && end <= a.Clock
}

// replay returns the answer to c if its key is taken.
func (w *Window) replay(a *table.Step, c *command.Cmd) (answer command.Result, taken bool) {
	if w.Len() == 0 {
		return answer, false
	}
	r, found := w.records.find(idOf(c.Once.Key))
	if !found || r.subject.void() || w.expired(a, &r) {
		return answer, false
	}
	if r.digest != shorten(digestOf(c, a.ClusterVersion)) && r.digest != shorten(c.Once.Digest) { // or stored before version 3
		return command.Result{Code: command.KeyTaken}, true
	}
	answer.Fields(new(codec.Reader(bytes.Clone(r.result), a.ClusterVersion)))
	return answer, true
}

// remember stores the result of a call that has succeeded.
func (w *Window) remember(a *table.Step, c *command.Cmd, result command.Result) {
	if c.Op == command.OpTxn {
		result.Body = withoutKeys(c, result.Body, a.ClusterVersion)
	}
	w.push(&record{
		id: idOf(c.Once.Key), digest: shorten(digestOf(c, a.ClusterVersion)), clock: a.Clock, real: a.Now(),
		subject: w.subjects.named(subjectOf(c, a.ClusterVersion)), result: command.Encode(&result),
	})
}

// withoutKeys shortens the answer to a transaction as [command.KeyDone] describes.
func withoutKeys(c *command.Cmd, body []byte, clusterVersion uint8) []byte {
	var txn command.Txn
	var answer command.TxnAnswer
	txn.Fields(new(codec.Reader(c.Body, clusterVersion)))
	answer.Fields(new(codec.Reader(body, clusterVersion)))

	k := codec.Writer(nil, clusterVersion)
	k.Count(len(answer.Done))
	for i := range answer.Done {
		done := &answer.Done[i]
		switch {
		case txn.Ops[i].Kind == command.KeyAppend:
		case len(txn.Ops) == 1 && len(txn.Checks) > 0:
			done.Key = command.KeyFingerprint(done.Key)
		default:
			done.Key = ""
		}

		at := k.BeginElement()
		if done.HadOld {
			done.Fields(&k)
		} else { // a reader takes the missing fields for zero
			k.String(&done.Key)
			k.Uint64((*uint64)(&done.Rev))
		}
		k.PrefixLength(at)
	}
	codec.List(&k, &answer.Submitted)
	return k.Written()
}

func (w *Window) push(r *record) {
	w.records.push(r)
	w.memory += r.memory()
	if s := r.subject; s != nil {
		if s.results == 0 {
			w.memory += s.memory()
		}
		s.results++
	}
}

func (w *Window) pop() {
	r := w.records.pop()
	w.memory -= r.memory()
	if s := r.subject; s != nil {
		w.subjects.detach(s)
		if s.results == 0 {
			w.memory -= s.memory()
		}
	}
}

func (r *record) memory() uint64 { return recordMemory + table.Allocated(uint64(len(r.result))) }

func (s *subject) memory() uint64 { return subjectMemory + table.Allocated(uint64(len(s.name))) }

// Next returns the cluster time at which [Window.Due] has work. It is a whole second, so that a steady
// stream of results costs one tick a second.
func (w *Window) Next(realClock *table.RealClock) (clock uint64, some bool) {
	if w.Len() == 0 {
		return 0, false
	}
	clock, some = w.end(new(w.records.oldest()), realClock)
	return table.Later(clock, (second-clock%second)%second), some
}

// Due drops some of the results that have expired.
func (w *Window) Due(a *table.Step) {
	if !a.Spend(table.WorkOnceKeys) {
		return
	}
	for i := 0; i < sweep && w.Len() > 0 && w.expired(a, new(w.records.oldest())); i++ {
		w.pop()
	}
}

// absorb moves the results of older tables into an empty window. It drops the void ones, whose subjects
// are shared on one replica and not on another that has loaded a snapshot.
func (w *Window) absorb(tables ...*Results) {
	var all []*onceResult
	for _, t := range tables {
		all = append(all, t.line...)
		*t = Results{byKey: map[string]*onceResult{}, limit: t.limit, elastic: t.elastic}
	}
	slices.SortStableFunc(all, func(a, b *onceResult) int {
		return cmp.Or(cmp.Compare(a.clock, b.clock), cmp.Compare(a.real, b.real))
	})

	for _, old := range all {
		if !old.replayable() {
			continue
		}
		r := record{id: idOf(old.Key), digest: shorten(old.Digest), clock: old.clock, real: old.real, result: command.Encode(&old.result)}
		if old.subject != nil {
			r.subject = w.subjects.named(old.subject.name)
		}
		w.push(&r)
	}
}

// check verifies that the results are in the order of time, and are all counted.
func (w *Window) check(clock uint64) error {
	var last uint64
	n := 0
	for r := range w.records.view() {
		if r.clock < last || r.clock > clock {
			return errors.New("L4: the result of a once key is out of place")
		}
		last = r.clock
		n++
	}
	if n != w.Len() {
		return fmt.Errorf("L4: %d results of once keys are counted as %d", n, w.Len())
	}
	return nil
}

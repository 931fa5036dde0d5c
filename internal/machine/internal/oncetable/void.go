package oncetable

import (
	"strings"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// A subject is the counter, limiter, queue or latch that results of once keys concern, from version 3
// on. Deleting it voids them all in one step. They are then no longer replayed, and expire as usual.
//
// Ordinary keys are no subjects: a repeated write must not bring back a key that was consumed.
type subject struct {
	name    string // one of the kinds below, and the name
	results int
	voided  uint64 // subjects.voids after its deletion, or 0; a view ignores those that came after it
}

// The kinds of subjects; stored in snapshots.
const (
	CounterSubject = "c"
	LimiterSubject = "l"
	QueueSubject   = "q"
	latchSubject   = "k"
)

// subjectRoom is charged to each result that has a subject, beside the name.
const subjectRoom = 64

// subjectOf returns the name of a command's subject, or "".
func subjectOf(c *command.Cmd, clusterVersion uint8) string {
	in := codec.Reader(c.Body, clusterVersion)
	var kind, name string
	switch c.Op {
	case command.OpAdd, command.OpSwapCounter:
		kind = CounterSubject
	case command.OpTake, command.OpBucket:
		kind = LimiterSubject
	case command.OpSubmit:
		kind = QueueSubject
	case command.OpTxn:
		var txn command.Txn
		txn.Fields(&in)
		if len(txn.Checks) == 1 && strings.HasPrefix(txn.Checks[0].Key, command.LatchPrefix) {
			return latchSubject + txn.Checks[0].Key
		}
		return ""
	default:
		return ""
	}
	in.String(&name) // each of these commands begins with it
	return kind + name
}

// subjects are those of one table.
type subjects struct {
	byName map[string]*subject // that have results and are not deleted
	voids  uint64              // deletions; not part of the state
}

// named returns the subject of a name, or nil for "". The caller counts its result.
func (t *subjects) named(name string) *subject {
	if name == "" {
		return nil
	}
	s := t.byName[name]
	if s == nil {
		if t.byName == nil {
			t.byName = map[string]*subject{}
		}
		s = &subject{name: name}
		t.byName[name] = s
	}
	return s
}

// detach counts one result less of a subject, which may be nil.
func (t *subjects) detach(s *subject) {
	if s == nil {
		return
	}
	s.results--
	if s.results == 0 && !s.void() {
		delete(t.byName, s.name)
	}
}

// void ends the replay of the results that concern a name.
func (t *subjects) void(kind, name string) {
	if s := t.byName[kind+name]; s != nil {
		t.voids++
		s.voided = t.voids
		delete(t.byName, s.name)
	}
}

// void reports whether s exists and was deleted.
func (s *subject) void() bool { return s != nil && s.voided != 0 }

// VoidLatches voids the results of the latches that a transaction has deleted.
func (t *Table) VoidLatches(c *command.Txn) {
	for i := range c.Ops {
		if op := &c.Ops[i]; op.Kind == command.KeyDelete && strings.HasPrefix(op.Key, command.LatchPrefix) {
			t.Void(latchSubject, op.Key)
		}
	}
}

// replayable reports whether r exists and is not void.
func (r *onceResult) replayable() bool {
	return r != nil && !r.subject.void()
}

// write codes a subject, which may be nil, as it was after so many voids.
func (s *subject) write(k *codec.Coder, voids uint64) {
	name, void := "", false
	if s != nil {
		name, void = s.name, s.voided != 0 && s.voided <= voids
	}
	k.String(&name)
	k.Bool(&void)
}

// read is the counterpart of [subject.write].
func (t *subjects) read(k *codec.Coder) *subject {
	name, void := "", false
	k.String(&name)
	k.Bool(&void)
	if !void {
		return t.named(name)
	}
	t.voids++
	return &subject{name: name, voided: t.voids}
}

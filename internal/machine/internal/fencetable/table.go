package fencetable

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// fenceResources is part of a hashed answer.
const fenceResources = "resources at fences, which are never forgotten"

// Sessions is what the fence table needs of the session table.
type Sessions interface {
	// Open returns a session that is open, or nil.
	Open(id command.SessionID) *table.Session
	// Known returns a session that is open, or has ended and is being cleaned up, or nil.
	Known(id command.SessionID) *table.Session
}

// Table has the fences. They remember the largest token for resources that cannot. A record stays until a
// Delete: without it the fence would let in every token that it has refused so far.
//
// To show a token and then to write are two steps, and between them the writer may be paused:
//
//	A shows 5, is let in and paused; B shows 6, is let in and writes; A goes on and writes
//
// So there are runs. While two of A go on under 5, B asks for one under 6: it waits for
// both, and from then on A begins nothing more (StaleToken). Whoever shows 8 meanwhile is
// admitted and told to wait (Locked).
//
// A run has a place at the fence from when its token is shown until what it does is over,
// and one under a larger token waits until those under smaller ones have ended. Runs under
// one token go beside each other: they are of one holder, or of readers.
type Table struct {
	byName   map[string]*fence
	runs     map[command.SessionID]map[uint64]*run // and waits, by the sequence of their Acquire
	inLine   uint64                                // how many these are
	sessions Sessions
	limit    *command.Bounds

	deleted  table.List[fence] // the earliest first; see Delete
	nDeleted uint64

	saved table.MapBarrier

	nameBytes uint64
}

// fence is one resource. Its line has only tokens that were the largest when they came,
// so it is in their order; all that have the token of the first in it run.
type fence struct {
	name    string
	highest command.Token
	line    []*run
	deleted *table.Links[fence] // nil unless it is deleted
}

// run is one run at a fence, or a wait for one.
type run struct {
	fence *fence
	ref   command.HoldRef
	token command.Token
}

// begun reports whether the run goes on, and is no wait any more.
func (r *run) begun() bool { return r.token == r.fence.line[0].token }

// New returns an empty table, which needs [Table.Attach].
func New() *Table {
	return &Table{byName: map[string]*fence{}, runs: map[command.SessionID]map[uint64]*run{}}
}

// Attach gives the table the hard limits and the sessions of its machine.
func (t *Table) Attach(bounds *command.Bounds, sessions Sessions) {
	t.limit, t.sessions = bounds, sessions
}

func (t *Table) add(f *fence) *fence {
	t.byName[f.name] = f
	t.nameBytes += uint64(len(f.name))
	return f
}

// raise shows a token to a fence. Without a fence the Result says why it was refused.
func (t *Table) raise(name string, token command.Token) (*fence, command.Result) {
	if why := command.NameProblem(name); why != "" {
		return nil, table.Invalid("fence: " + why)
	}
	if token == 0 || token>>63 != 0 {
		return nil, table.Invalid("fence: no lock gives such a token")
	}
	t.saved.BeforeWrite(name)
	f := t.byName[name]
	switch {
	case (f == nil || f.deleted != nil && token >= f.highest) && t.live() >= t.limit.Fences:
		return nil, table.Full(command.BoundFences, fenceResources, t.limit.Fences)
	case f == nil:
		t.evict()
		f = t.add(&fence{name: name})
	case token < f.highest:
		return nil, command.Result{Code: command.StaleToken, Token: f.highest}
	}
	t.unmark(f)
	f.highest = token
	return f, command.Result{}
}

// Admit shows a token without a run, for a resource that looks at tokens itself.
func (t *Table) Admit(c *command.Admit) command.Result {
	f, r := t.raise(c.Name, c.Token)
	if f != nil && len(f.line) > 0 && f.line[0].token < c.Token {
		return command.Result{Code: command.Locked}
	}
	return r
}

// Acquire lets a run begin, or wait until those under smaller tokens are over.
//
// The token counts as seen from then on, also while the run waits: the holder before must
// not begin anything more, or the wait would never end.
func (t *Table) Acquire(a *table.Step, s command.SessionID, c *command.Acquire) command.Result {
	if f := t.byName[c.Name]; f != nil && uint64(len(f.line)) >= t.limit.Waiters {
		return table.Full(command.BoundWaiters, "runs at one fence", t.limit.Waiters)
	}
	if t.inLine >= t.limit.Runs {
		return table.Full(command.BoundRuns, "runs at fences", t.limit.Runs)
	}
	f, refused := t.raise(c.Name, command.Token(c.Score))
	if f == nil {
		return refused
	}
	r := &run{f, command.HoldRef{Session: s, Seq: a.Seq}, f.highest}
	t.join(r)
	if r.begun() {
		return command.Result{Token: r.token}
	}
	return command.Result{Code: command.Queued, N: uint64(len(f.line)) - 1}
}

func (t *Table) join(r *run) {
	r.fence.line = append(r.fence.line, r)
	if t.runs[r.ref.Session] == nil {
		t.runs[r.ref.Session] = map[uint64]*run{}
	}
	t.runs[r.ref.Session][r.ref.Seq] = r
	t.inLine++
}

// leave takes a run or a wait out of its line and lets those begin that waited for it alone.
func (t *Table) leave(a *table.Step, r *run) {
	t.saved.BeforeWrite(r.fence.name)
	f, first := r.fence, r.fence.line[0].token
	at := slices.Index(f.line, r)
	f.line = slices.Delete(f.line, at, at+1)
	delete(t.runs[r.ref.Session], r.ref.Seq)
	if len(t.runs[r.ref.Session]) == 0 {
		delete(t.runs, r.ref.Session)
	}
	t.inLine--
	if len(f.line) == 0 || f.line[0].token == first {
		return // others run under the same token, and the rest waits on
	}
	for _, next := range f.line {
		if !next.begun() {
			break
		}
		s := t.sessions.Open(next.ref.Session)
		if s == nil { // it has ended, and its cleanup will remove the run
			continue
		}
		s.BeforeWrite()
		s.Grants++
		a.Emit(command.Event{Kind: command.EventGranted, Session: next.ref.Session, Seq: next.ref.Seq, Token: next.token, Name: f.name})
	}
}

// find returns the run or wait that an Acquire of a session became.
func (t *Table) find(s command.SessionID, seq uint64, name string) *run {
	if r := t.runs[s][seq]; r != nil && r.fence.name == name {
		return r
	}
	return nil
}

// Cancel ends a wait or a run. It answers NotFound if the target is neither.
func (t *Table) Cancel(a *table.Step, s command.SessionID, c *command.CancelWait) command.Result {
	r := t.find(s, c.Target, c.Name)
	if r == nil {
		return command.Result{Code: command.NotFound}
	}
	begun := r.begun()
	t.leave(a, r)
	if begun {
		return command.Result{Token: r.token}
	}
	return command.Result{Code: command.Cancelled}
}

// Release ends a run. A wait for one is NotFound here, as at a lock: CancelWait ends that.
func (t *Table) Release(a *table.Step, s command.SessionID, c *command.Release) command.Result {
	r := t.find(s, c.Target, c.Name)
	switch {
	case r == nil || !r.begun():
		return command.Result{Code: command.NotFound}
	case r.token != c.Token:
		return command.Result{Code: command.StaleToken}
	}
	t.leave(a, r)
	return command.Result{Token: r.token}
}

// QueryWait says what became of an open session's Acquire at a fence.
func (t *Table) QueryWait(q *command.Query) command.Result {
	r := t.find(q.Session, q.Seq, q.Name)
	switch {
	case r == nil:
		return command.Result{Code: command.NotFound}
	case r.begun():
		return command.Result{Token: r.token}
	}
	return command.Result{Code: command.Queued, N: uint64(slices.Index(r.fence.line, r))}
}

// SessionEnded takes the waits of a session out first, so that none of them begins when its
// runs are over.
func (t *Table) SessionEnded(a *table.Step, id command.SessionID) {
	for _, begun := range []bool{false, true} {
		for _, seq := range table.SortedKeys(t.runs[id]) {
			if r := t.runs[id][seq]; r.begun() == begun {
				t.leave(a, r)
			}
		}
	}
}

// Runs returns the sequences of a session's runs and waits, in order.
func (t *Table) Runs(id command.SessionID) []uint64 { return table.SortedKeys(t.runs[id]) }

// CountRuns counts the runs and waits of a session.
func (t *Table) CountRuns(id command.SessionID) int { return len(t.runs[id]) }

// Drop removes one of the [Table.Runs] of a session that has ended.
func (t *Table) Drop(a *table.Step, id command.SessionID, seq uint64) { t.leave(a, t.runs[id][seq]) }

// Check verifies that each line is in the order of its tokens and belongs to sessions
// that are open or being cleaned up.
func (t *Table) Check() error {
	var inLine, runs uint64
	for _, name := range table.SortedKeys(t.byName) {
		f := t.byName[name]
		var last command.Token = 1
		for _, r := range f.line {
			if r.token < last || r.token > f.highest || t.find(r.ref.Session, r.ref.Seq, name) != r {
				return fmt.Errorf("fences: the line of %q is out of order", name)
			}
			if t.sessions.Known(r.ref.Session) == nil {
				return fmt.Errorf("L3: a session that is not open runs at the fence %q", name)
			}
			last = r.token
			inLine++
		}
		if f.highest < last {
			return fmt.Errorf("fences: %q remembers no token", name)
		}
	}
	for _, of := range t.runs {
		runs += uint64(len(of))
	}
	if inLine != t.inLine || runs != t.inLine {
		return fmt.Errorf("fences: %d runs are in line, %d belong to sessions and %d are counted", inLine, runs, t.inLine)
	}
	return nil
}

// Fields codes the fences by name, each with its line.
func (t *Table) Fields(k *codec.Coder) {
	n := k.Count(len(t.byName))
	if !k.Reading {
		im := table.FreezeMap(k, &t.saved, t.byName, func(k *codec.Coder, _ string, f *fence) any {
			if t.fenceFields(k, f); f.deleted == nil {
				return nil
			}
			return f.deleted.Next
		})
		if k.Defer(im.WriteAll); k.Has(version.Second) {
			t.writeDeleted(k, im)
		}
		return
	}
	for i := 0; i < n && k.Err == nil; i++ {
		f := &fence{}
		k.Recycle()
		if t.fenceFields(k, f); t.byName[f.name] != nil {
			k.Fail("fence twice")
		}
		t.add(f)
	}
	if k.Has(version.Second) {
		t.readDeleted(k)
	}
}

// fenceFields codes a fence and its line, in order. The runs of each session follow from the lines, so
// they are filed by join and not written.
func (t *Table) fenceFields(k *codec.Coder, f *fence) {
	k.String(&f.name)
	k.Uint64((*uint64)(&f.highest))
	n := k.Count(len(f.line))
	for i := 0; i < n && k.Err == nil; i++ {
		r := &run{fence: f}
		if !k.Reading {
			r = f.line[i]
		}
		r.ref.Fields(k)
		k.Uint64((*uint64)(&r.token))
		if !k.Reading {
			continue
		}
		if t.runs[r.ref.Session][r.ref.Seq] != nil {
			k.Fail("run twice")
			return
		}
		t.join(r)
	}
}

// Recall keeps the larger token of each resource.
func (t *Table) Recall(old *Table) {
	for _, name := range old.deletedNames() {
		t.saved.BeforeWrite(name)
		if t.byName[name] == nil {
			t.markDeleted(t.add(&fence{name: name}))
		}
	}
	for name, f := range old.byName {
		t.saved.BeforeWrite(name)
		if t.byName[name] == nil {
			t.add(&fence{name: name})
		}
		t.byName[name].highest = max(t.byName[name].highest, f.highest)
	}
}

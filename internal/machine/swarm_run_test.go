package machine

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// swarmEntry is one step of a history. Shrinking and printing see only its exported fields.
type swarmEntry struct {
	Pass    uint64 // cluster time since the last entry
	Jump    int64  // of the wall clock
	NewTerm bool
	Cmds    []swarmCmd

	// What follows the entry.
	Queries  []command.Query
	Drain    bool // ticks work off the backlog
	Reload   bool // the twin starts from a snapshot
	Save     bool // the backup is kept for a later restore
	Thorough bool // write barriers, the snapshot and the backup are checked

	ids uint64 // minted before the entry; a shrunk history skips to this, and so keeps its IDs
}

type swarmCmd struct {
	Cmd    command.Cmd
	Body   any
	Denied bool // the first part of a batch
	answer command.Result
}

// swarmCurrent stands for the current claim of a task, which shrinking changes.
const swarmCurrent = command.Token(999)

// swarmRun applies a history to a machine, and to a twin that often starts from a snapshot.
type swarmRun struct {
	m, twin     *Machine
	clock, term uint64
	offset      int64
	backup      []byte
	log         [][]byte
	done        map[command.Op]int
	beforeEntry func() // optional
}

func newSwarmRun() swarmRun {
	return swarmRun{m: New(), twin: New(), term: 1, clock: second, offset: (table.FirstHour + 3600*5000) * second, done: map[command.Op]int{}}
}

// swarmFailure is the value of the panic that ends a run. The shrinker replays many runs that fail, so
// they cannot report to a testing.T.
type swarmFailure string

func swarmMust(what string, err error) {
	if bug, ok := errors.AsType[*PanicError](err); ok {
		panic(swarmFailure(swarmPanic(bug)))
	}
	if err != nil {
		panic(swarmFailure(what + ": " + err.Error()))
	}
}

func swarmSame(what string, a, b any) {
	if !reflect.DeepEqual(a, b) {
		panic(swarmFailure(fmt.Sprintf("%s\n%.2500s\n%.2500s", what, swarmText(reflect.ValueOf(a)), swarmText(reflect.ValueOf(b)))))
	}
}

func swarmSameState(what string, a, b []byte) {
	if !bytes.Equal(a, b) {
		at := max(commonPrefix(string(a), string(b))-16, 0)
		panic(swarmFailure(fmt.Sprintf("%s\nfrom byte %d of %d and %d\n%.48x\n%.48x", what, at, len(a), len(b), a[at:], b[at:])))
	}
}

// step applies an entry and checks the properties.
func (r *swarmRun) step(e *swarmEntry) {
	r.m.IDs, r.twin.IDs = max(r.m.IDs, e.ids), max(r.twin.IDs, e.ids)
	r.clock, r.offset = r.clock+e.Pass, r.offset+e.Jump
	if e.NewTerm {
		r.term++
	}
	var cmds [][]byte
	for i := range e.Cmds {
		cmds = append(cmds, r.encode(&e.Cmds[i]))
		e.Cmds[i].answer = command.Result{}
	}
	for i, a := range r.apply(e.Thorough, cmds...).Answers {
		if e.Cmds[i].answer = a.Result; a.Result.Code == command.OK {
			r.done[e.Cmds[i].Cmd.Op]++
		}
	}
	for _, q := range e.Queries {
		swarmSame(fmt.Sprintf("a replica from a snapshot answers query_%d differently", q.Kind), swarmAsk(r.m, q), swarmAsk(r.twin, q))
	}
	for n := 0; e.Drain; n++ {
		if due, some := r.m.NextDue(); !some || due > r.clock {
			break
		}
		swarmSame("the backlog never ends", n < 3000, true)
		r.apply(false, command.Encode(&command.Cmd{Op: command.OpTick}))
	}
	if e.Thorough || e.Reload || e.Save {
		r.checkSnapshot(e)
	}
}

func (r *swarmRun) checkSnapshot(e *swarmEntry) {
	state := r.m.Encode()
	swarmSameState("a replica from a snapshot reaches another state", state, r.twin.Encode())
	loaded, err := decoded(state, nil)
	swarmMust("a snapshot does not load", err)
	if !e.Thorough && !e.Save {
		r.twin = loaded
		return
	}
	swarmSameState("a snapshot loads as another state", state, loaded.Encode())
	swarmSame("a snapshot loads with another hash", r.m.Hash(), loaded.Hash())
	summary := command.Query{Kind: command.QuerySummary}
	swarmSame("a snapshot loads with another use of the limits", swarmAsk(r.m, summary), swarmAsk(loaded, summary))
	if e.Reload {
		swarmMust("a snapshot does not load", r.twin.Restore(state))
	}
	backup, err := Backup(state)
	swarmMust("no backup", err)
	if r.restoreElsewhere(backup); e.Save {
		r.backup = backup
	}
}

// swarmAsk leaves out the answers that are only hints, and may differ between replicas.
func swarmAsk(m *Machine, q command.Query) any {
	a := withoutTurns(m, &q)
	switch {
	case q.Kind == command.QuerySchedule && q.After == "":
		return nil
	case q.Kind == command.QuerySummary:
		var s command.Summary
		swarmMust("summary", command.Decode(a.Body, &s))
		return s.Bounds
	}
	return a
}

func (r *swarmRun) entry(clock uint64, cmds ...[]byte) []byte {
	return command.AppendEntry(nil, command.Stamp{Clock: clock, Wall: int64(r.clock) + r.offset}, cmds)
}

func (r *swarmRun) apply(underView bool, cmds ...[]byte) command.Outcome {
	if r.beforeEntry != nil {
		r.beforeEntry()
	}
	entry, checkView := r.entry(r.clock, cmds...), func() {}
	r.log = append(r.log, entry)
	if underView {
		want, view := r.m.Encode(), r.m.Freeze()
		checkView = func() {
			var got []byte
			collect := func(b []byte) error { got = append(got, b...); return nil }
			swarmMust("view", view.Encode(pauses(func() {}), func(int64) error { return nil }, collect))
			swarmSameState("missed write barrier", want, got)
		}
	}
	out, err := r.m.Apply(r.m.applied+1, r.term, entry)
	swarmMust("apply", err)
	swarmMust("invariant", r.m.Check())
	swarmMust("observed sums", r.m.tasks.CheckObserved())
	checkView()
	other, err := r.twin.Apply(r.twin.applied+1, r.term, entry)
	swarmMust("apply", err)
	if r.m.Hash() != r.twin.Hash() {
		swarmSame("a replica from a snapshot gives other answers", out.Answers, other.Answers)
		swarmSame("a replica from a snapshot gives other events", out.Events, other.Events)
	}
	return out
}

// restoreElsewhere brings a backup into a new cluster of the newest version.
func (r *swarmRun) restoreElsewhere(backup []byte) {
	m := Empty(version.Newest, int64(r.clock)+r.offset)
	do := func(c command.Cmd, body command.Message) command.Result {
		c.Body = command.Encode(body)
		out, err := m.Apply(m.applied+1, 1, r.entry(m.clock+second, command.Encode(&c)))
		swarmMust("restore", err)
		swarmSame("a backup is refused", command.OK, out.Answers[0].Result.Code)
		return out.Answers[0].Result
	}
	s := command.SessionID(do(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: 100 * second, Node: "n"}).N)
	for p := range Pieces(backup) {
		do(command.Cmd{Session: s, Seq: m.applied, Op: command.OpRestore}, p)
	}
	swarmMust("invariant after a restore", m.Check())
	swarmMust("observed sums after a restore", m.tasks.CheckObserved())
	do(command.Cmd{Op: command.OpTick}, &command.Suspend{})
	_, err := decoded(m.Encode(), nil)
	swarmMust("snapshot after a restore", err)
}

func (r *swarmRun) encode(c *swarmCmd) []byte {
	cmd := c.Cmd
	if v := reflect.ValueOf(c.Body); c.Body != nil && v.Elem().Kind() == reflect.Slice {
		var b command.Batch
		for i := range v.Elem().Len() {
			b.Parts = append(b.Parts, command.Part{Body: r.encodeBody(v.Elem().Index(i).Addr().Interface()), Denied: c.Denied && i == 0})
			if i%3 == 1 { // few keys, so that some are repeated
				b.Parts[i].Once.Key = string(rune('a' + cmd.Seq%3))
			}
		}
		cmd.Body = command.Encode(&b)
	} else if c.Body != nil {
		cmd.Body = r.encodeBody(c.Body)
	}
	return command.Encode(&cmd)
}

// encodeBody fills in what depends on the state: the saved backup, and the current claims.
func (r *swarmRun) encodeBody(body any) []byte {
	switch b := body.(type) {
	case *command.Restore:
		if b.Sum == 0 && r.backup != nil {
			body = &command.Restore{Sum: mixBytes(0, r.backup), Size: uint64(len(r.backup)), Data: r.backup}
		}
	case *command.Finish:
		f := command.Finish{Queue: b.Queue, Ends: slices.Clone(b.Ends)}
		for _, w := range r.claims() {
			for _, x := range w.Tasks {
				for i := range f.Ends {
					if f.Ends[i].ID == x.ID && f.Ends[i].Claim == swarmCurrent {
						f.Ends[i].Claim = x.Claim
					}
				}
			}
		}
		body = &f
	}
	return command.Encode(body.(command.Message))
}

var swarmNames = []string{"a", "b", "c/"}

func (r *swarmRun) claims() (all []workerClaims) {
	for _, id := range table.SortedKeys(r.m.sessions.byID) {
		for _, queue := range swarmNames {
			w := workerClaims{session: id}
			a := r.m.Query(&command.Query{Kind: command.QueryClaims, Session: id, Name: queue})
			if a.Code == command.OK && command.Decode(a.Body, &w.Assignment) == nil && len(w.Tasks) > 0 {
				all = append(all, w)
			}
		}
	}
	return all
}

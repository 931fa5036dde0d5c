package sim

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/core/founding"
	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/version"
)

// checker is the judge: a reference machine that applies the log once more, and small models
// of what the promises mean. The models know nothing of how the machine works, or one
// mistake would be in both.
type checker struct {
	w       *world
	machine *machine.Machine
	group   *replica.Group
	applied uint64
	term    uint64
	prints  []print // of the entries from index 2 on

	genesis *founding.Genesis
	answers map[commandID]command.Result // the first one of each command
	tokens  map[string]command.Token     // the last one of each lock
	locks   holdings
	queues  queues
	revs    map[string]command.Rev
	tasks   map[command.TaskID]*taskModel
	claims  command.Token

	deferred []*tenure // holds of resumed sessions that await their next token

	issued, counted uint64          // additions begun; the highest value answered
	sums            map[uint64]bool // what additions were answered with
	boots           map[command.SessionID]uint64
	// sole is the cluster time from which on only the process that has a
	// session now can believe in it.
	sole    map[command.SessionID]uint64
	swapped map[string]command.Rev
	newest  command.Rev     // that was acknowledged to anybody
	history []command.Event // all that can be observed, in order
}

// print tells entries and states apart.
type print struct{ term, entry, hash uint64 }

// commandID names a command of a session for ever.
type commandID struct {
	session command.SessionID
	seq     uint64
}

// taskModel is what must be true of a task (T1, T2).
type taskModel struct {
	claim command.Token     // the last one
	owner command.SessionID // whose it is; 0 if nobody works on the task
	ended string            // how, once it is
}

func newChecker(w *world) *checker {
	return &checker{w: w, machine: machine.New(), applied: 1, queues: newQueues(), answers: map[commandID]command.Result{},
		tokens: map[string]command.Token{}, locks: newHoldings(), revs: map[string]command.Rev{}, tasks: map[command.TaskID]*taskModel{}, swapped: map[string]command.Rev{}, sums: map[uint64]bool{}, boots: map[command.SessionID]uint64{}, sole: map[command.SessionID]uint64{}}
}

// founded takes the first genesis that any node learns for the truth. Every other node must learn
// the same one, whatever got lost or crashed during the founding (F1).
func (c *checker) founded(g *founding.Genesis) {
	if c.genesis == nil {
		c.genesis = g
		c.machine = c.w.founded()
		c.group = replica.NewGroup(c.w.conf())
	}
	if c.genesis.Hash() != g.Hash() {
		c.w.fail("F1: two clusters are founded: by %d and by %d", c.genesis.Founder, g.Founder)
	}
}

// applies judges what a node has just applied.
func (c *checker) applies(n *node, entries []*raftpb.Entry) {
	for _, e := range entries {
		c.entry(n, e)
		if c.w.err != nil {
			return
		}
	}
	at := n.machine.Applied()
	if got, want := n.machine.Hash(), c.prints[at-2].hash; got != want {
		c.w.fail("R1: node %d has hash %x at %d, not %x", n.id, got, at, want)
	}
	// The hash follows entries, answers and events. A difference that has not shown in any of them
	// yet is only in the digest, which goes over the whole state and is too dear for every entry.
	if at == c.applied && c.w.chance(20) && n.machine.Digest() != c.machine.Digest() {
		c.w.fail("R1: node %d has another state than the reference at %d, and the same hash", n.id, at)
	}
}

// entry compares an entry with the one that is known at its index, or takes it as
// the next of the log.
func (c *checker) entry(n *node, e *raftpb.Entry) {
	index := e.GetIndex()
	p := print{term: e.GetTerm(), entry: hashOf(e.GetData())}
	// Another replica was the first to apply it.
	if index <= c.applied {
		if was := c.prints[index-2]; was.term != p.term || was.entry != p.entry {
			c.w.fail("W1: node %d applies another entry at %d (term %d) than the one of term %d that was applied before", n.id, index, p.term, was.term)
		}
		return
	}
	if index != c.applied+1 {
		c.w.fail("W1: node %d applies entry %d after %d", n.id, index, c.applied)
		return
	}
	var out command.Outcome
	var err error
	before := c.machine.Version()
	if e.GetType() == raftpb.EntryNormal {
		out, err = c.machine.Apply(index, e.GetTerm(), e.GetData())
	} else {
		err = c.reconfigured(e)
	}
	if err == nil {
		err = c.machine.Check()
	}
	if err != nil {
		c.w.fail("entry %d: %w", index, err)
		return
	}
	c.countVersion(before, &out)
	p.hash = c.machine.Hash()
	c.prints = append(c.prints, p)
	c.applied, c.term = index, e.GetTerm()
	if e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0 {
		c.outcome(e.GetData(), &out)
	}
}

// hashOf is FNV-1a.
func hashOf(b []byte) uint64 {
	h := uint64(14695981039346656037)
	for _, c := range b {
		h = (h ^ uint64(c)) * 1099511628211
	}
	return h
}

// outcome judges what an entry did.
func (c *checker) outcome(data []byte, out *command.Outcome) {
	_, cmds, err := command.DecodeEntry(data)
	if err != nil || len(cmds) != len(out.Answers) {
		c.w.fail("an entry of %d commands has %d answers: %w", len(cmds), len(out.Answers), err)
		return
	}
	var grants []grant
	var resumed []command.SessionInfo
	for i, raw := range cmds {
		var cmd command.Cmd
		if err := command.Decode(raw, &cmd); err != nil {
			c.w.fail("a command does not decode: %w", err)
			return
		}
		if c.first(&cmd, &out.Answers[i].Result) {
			grants = append(grants, c.effect(&cmd, &out.Answers[i].Result)...)
		}
		if cmd.Op == command.OpResume {
			resumed = c.resumed(resumed, &out.Answers[i].Result)
		}
	}
	for i := range out.Events {
		switch e := &out.Events[i]; e.Kind {
		case command.EventPut, command.EventDelete, command.EventLeader:
			c.history = append(c.history, *e)
		case command.EventGranted:
			grants = append(grants, c.holds(commandID{e.Session, e.Seq}, e.Token, e.Body)...)
		case command.EventAssigned:
			c.assigned(e)
		case command.EventTask:
			c.ended(e)
		case command.EventClosed:
			c.closed(e.Session)
		case command.EventRevoked:
			c.revoked(e)
		}
	}
	// Handovers come last, because they cover what is still held at the end of the entry.
	grants = append(grants, c.deferredHandovers(resumed)...)
	for i := range resumed {
		grants = append(grants, c.inherited(&resumed[i])...)
	}
	// By token: within one entry a name can go from hand to hand, and L2
	// is about the order of that.
	slices.SortFunc(grants, func(a, b grant) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.token, b.token))
	})
	for _, g := range grants {
		c.granted(g)
	}
	c.settle()
	c.believed()
}

// first reports whether an answer is that of the first copy of a command. Later
// copies have the same answer, or none that says anything (L4).
func (c *checker) first(cmd *command.Cmd, r *command.Result) bool {
	if cmd.Session == 0 || cmd.Seq == 0 {
		return false
	}
	// These say nothing about the command but that its answer is gone.
	if r.Code == command.Stale || r.Code == command.NoSession || r.Code == command.WindowFull {
		return false
	}
	key := commandID{cmd.Session, cmd.Seq}
	was, seen := c.answers[key]
	if !seen {
		c.answers[key] = *r
		return true
	}
	if r.Code != command.Cancelled && !same(&was, r) {
		c.w.fail("L4: command %d of session %x is answered %+v and then %+v", cmd.Seq, uint64(cmd.Session), was, *r)
	}
	return false
}

// same compares all that a caller sees of an answer.
func same(a, b *command.Result) bool {
	return a.Code == b.Code && a.Token == b.Token && a.Rev == b.Rev && a.N == b.N && string(a.Body) == string(b.Body)
}

// watched judges a page of a watch: all of what came after the last one, once each
// and in order (P7).
func (c *checker) watched(who *client, t *watch, events []command.Event, upTo command.Rev) {
	from := sort.Search(len(c.history), func(i int) bool { return c.history[i].Rev > t.at })
	for _, want := range c.history[from:] {
		if want.Rev > upTo {
			break
		}
		if !t.topic.Matches(t.name, &want) {
			continue
		}
		if len(events) == 0 || events[0].Rev != want.Rev || events[0].Name != want.Name || string(events[0].Body) != string(want.Body) {
			c.w.fail("P7: client %d follows %q from revision %d to %d and misses the change at %d", who.at, t.name, t.at, upTo, want.Rev)
			return
		}
		events = events[1:]
	}
	if len(events) > 0 {
		c.w.fail("P7: client %d is told of a change of %q at %d that nobody made", who.at, t.name, events[0].Rev)
	}
}

// acknowledged judges an answer that reached its client.
func (c *checker) acknowledged(id command.SessionID, seq uint64, r *command.Result) {
	if r.Code == command.Stale || r.Code == command.NoSession || r.Code == command.WindowFull || r.Code == command.Cancelled {
		return
	}
	if was, ok := c.answers[commandID{id, seq}]; !ok || !same(&was, r) {
		c.w.fail("W1: command %d of session %x was answered %+v, and the log has %+v", seq, uint64(id), *r, was)
	}
}

// effect follows the first copy of a command. The models never see the others, which
// must change nothing (L4).
func (c *checker) effect(cmd *command.Cmd, r *command.Result) []grant {
	if cmd.Op.Locks() {
		return c.lockEffect(cmd, r)
	}
	if r.Code != command.OK {
		return nil
	}
	switch cmd.Op {
	case command.OpTxn:
		var m command.Txn
		if command.Decode(cmd.Body, &m) == nil {
			c.changed(&m, r.Rev)
		}
	case command.OpSubmit:
		var m command.SubmitAnswer
		if command.Decode(r.Body, &m) == nil {
			for _, id := range m.IDs {
				c.tasks[id] = &taskModel{}
			}
		}
	case command.OpFinish:
		c.finished(cmd, r)
	case command.OpSubmitBatch, command.OpFinishBatch:
		c.batchEffect(cmd, r)
	}
	return nil
}

// closed ends what hung on a session.
func (c *checker) closed(id command.SessionID) {
	c.w.stats.Expired++
	c.locks.held = slices.DeleteFunc(c.locks.held, func(t *tenure) bool { return t.who.session == id })
	for _, t := range c.tasks {
		if t.owner == id {
			t.owner = 0
		}
	}
}

// changed judges a transaction that was done: its conditions held (P1), and its
// guard was the current hold (P5).
func (c *checker) changed(m *command.Txn, rev command.Rev) {
	// With a small batch, a hold can outlast its deadline in the backlog. lasts limits for how long.
	punctual := c.w.versions.batch == 0 || c.machine.Version() < version.Second
	for _, g := range m.Guards {
		if c.queues.superseded[g.Hold] {
			c.w.fail("P5: a guard of %q is accepted although a later local hold has begun", g.Name)
		}
		if t := c.locks.of(commandID{g.Hold.Session, g.Hold.Seq}); t == nil || t.token != g.Token || c.orphaned(t.who) || punctual && c.machine.Clock() >= t.free {
			c.w.fail("P5: a write under token %d of %q is done, and the hold is %+v", g.Token, g.Name, t)
		}
	}
	if len(m.Checks) == 0 {
		return
	}
	key := m.Checks[0].Key
	if c.revs[key] != m.Checks[0].Rev {
		c.w.fail("P1: %q is changed from revision %d, and was at %d", key, m.Checks[0].Rev, c.revs[key])
	}
	c.revs[key] = rev
}

// assigned judges claims: numbers that grow (T1), and nobody else at work (S1). With a number that
// was used before, the end of an earlier attempt could end this one.
func (c *checker) assigned(e *command.Event) {
	var a command.Assignment
	if err := command.Decode(e.Body, &a); err != nil {
		c.w.fail("an assignment does not decode: %w", err)
		return
	}
	for i := range a.Tasks {
		t := &a.Tasks[i]
		model := c.tasks[t.ID]
		if model == nil || model.ended != "" || t.Claim <= model.claim {
			c.w.fail("T2: task %d is assigned with claim %d: %+v", t.ID, t.Claim, model)
			return
		}
		model.claim, model.owner = t.Claim, e.Session
		for _, o := range c.w.clients {
			if claim := o.works(t.ID); claim != 0 && claim != t.Claim {
				c.w.fail("S1: task %d is given to session %x while client %d works on it under claim %d", t.ID, uint64(e.Session), o.at, claim)
			}
		}
	}
}

// finished judges the end of an attempt: taken under the current claim only (T1).
func (c *checker) finished(cmd *command.Cmd, r *command.Result) {
	var m command.Finish
	var a command.FinishAnswer
	if command.Decode(cmd.Body, &m) != nil || command.Decode(r.Body, &a) != nil {
		c.w.fail("T1: an end does not decode")
		return
	}
	for i, e := range m.Ends {
		if slices.Contains(a.Refused, uint64(i)) {
			c.w.stats.Refused++
			continue
		}
		t := c.tasks[e.ID]
		if t == nil || t.owner == 0 || t.claim != e.Claim {
			c.w.fail("T1: an end of task %d is taken under claim %d: %+v", e.ID, e.Claim, t)
			return
		}
		t.owner = 0
	}
}

// ended judges the end of a task: it is the only one (T2).
func (c *checker) ended(e *command.Event) {
	var r command.TaskResult
	t := c.tasks[command.TaskID(e.N)]
	if err := command.Decode(e.Body, &r); err != nil || t == nil || t.ended != "" {
		c.w.fail("T2: task %d ends as %q: %+v: %w", e.N, r.State, t, err)
		return
	}
	t.ended = r.State
	c.w.stats.Finished++
}

// summed judges the answer to an addition of 1: no other has it (L4).
func (c *checker) summed(n uint64) {
	if n == 0 || c.sums[n] {
		c.w.fail("L4: two additions are answered with %d, or it is the answer to something else", n)
	}
	c.sums[n] = true
	c.counted = max(c.counted, n)
}

// undone counts the tasks that are not finished.
func (c *checker) undone() (n int) {
	for _, t := range c.tasks {
		if t.ended == "" {
			n++
		}
	}
	return n
}

// end judges the last state, in which everything has come to rest: all replicas are at one index,
// so that whole states can be compared.
func (c *checker) end() {
	digest := c.machine.Digest()
	for _, n := range c.w.nodes {
		if n.up() && n.machine.Digest() != digest {
			c.w.fail("R1: node %d ends with another state than the reference", n.id)
		}
	}
	n := c.machine.Query(&command.Query{Kind: command.QueryCounter, Name: "n"}).N
	// Additions that were given up may have happened or not, so that only the bounds are known.
	if n < c.counted || n > c.issued {
		c.w.fail("L4: the counter ends at %d: %d was acknowledged, %d additions were begun", n, c.counted, c.issued)
	}
	for _, id := range slices.Sorted(maps.Keys(c.tasks)) {
		var r command.TaskResult
		q := c.machine.Query(&command.Query{Kind: command.QueryTask, N: uint64(id)})
		if q.Code != command.OK || command.Decode(q.Body, &r) != nil || r.State != c.tasks[id].ended {
			c.w.fail("T2: task %d is %q and was %q", id, r.State, c.tasks[id].ended)
		}
	}
}

package machine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// Machine is the replicated state: sessions and all that hangs on them.
type Machine struct {
	shared

	// Of the last entry: its raft index and term, its cluster time and the wall clock of
	// the leader that wrote it, both in ns.
	applied uint64
	term    uint64
	clock   uint64
	wall    int64

	// hash chains all entries, answers and events so far, and not the state: comparing it
	// costs nothing, and a replica that differs in state differs in an answer sooner or later.
	hash uint64

	limit    command.Bounds // of all parts, each of which points to it
	history  history
	sessions sessions
	locks    locks
	keys     keys
	counters counters
	tasks    *tasks
	seats    seats
	onceKeys onceKeys
	fences   fences
	limits   limits
	arrival  arrival

	// parts are those to which time or the end of a session does something, in the order in
	// which they act at one instant. The order is part of the rules: to change it is to make
	// replicas of two versions differ.
	parts []part

	scratch scratch
}

// shared is the state that all tables read and advance.
type shared struct {
	// version is the cluster version. Only OpVersion raises it, and nothing lowers it. A rule that
	// differs between versions tests this field, never the build.
	version uint8

	real realClock

	rev command.Rev // last revision given
	ids uint64      // ids minted so far, whatever the incarnation

	// incarnation is on top of every token, id and revision. It is raised when a backup is
	// restored, because the cluster has forgotten what it gave out since the backup: a lock
	// whose token was 150 would get 101 again, and the holder of 150, who was cut off all the
	// while, would pass for the newer one at every fence.
	incarnation uint64
}

// New returns the state before the first entry.
func New() *Machine {
	m := &Machine{
		shared:   shared{version: version.First, rev: 1}, // of the empty state: to watchers revision 0 means now
		limit:    defaultBounds,
		sessions: newSessions(), keys: newKeys(), counters: newCounters(),
		seats: newSeats(), onceKeys: newOnceKeys(), fences: newFences(), limits: newLimits(),
	}
	m.tasks = newTasks(m.taskEnv())
	m.wire()
	return m
}

// Rev is the revision of the newest observable event.
func (m *Machine) Rev() command.Rev { return m.rev }

// wire sets the pointers between the parts. Whoever puts a part of another machine in the
// place of one of this must call it again, or the part goes on reading the sessions and
// bounds of the other.
func (m *Machine) wire() {
	l := &m.limit
	m.history.limit, m.sessions.limit, m.locks.limit, m.keys.limit = l, l, l, l
	m.counters.limit, m.onceKeys.limit, m.fences.limit, m.limits.limit, m.arrival.limit = l, l, l, l, l
	m.locks.sessions = &m.sessions
	m.fences.locks = &m.locks
	m.tasks.attach(m.taskEnv())
	m.keys.real = &m.real
	m.parts = []part{&m.sessions, &m.locks, &m.keys, &m.counters, taskPart{m.tasks}, &m.fences, &m.limits, &m.arrival}
	m.sessions.parts = m.parts
}

// applyStep is the command being applied: what it may read of the moment, and where
// its events go. Nothing else reaches a command, so that equal logs give equal
// states (R1).
type applyStep struct {
	*shared

	index uint64 // of the entry
	clock uint64 // cluster time, ns: of the entry, or of what falls due before it
	wall  int64  // the leader's wall clock, Unix ns: for people and schedules only
	seq   uint64 // of the command in hand
	out   *command.Outcome

	waited uint64 // Cmd.Waited of the command in hand

	budget

	writer codec.Coder // the same for the whole entry, because each would otherwise be on the heap
}

// apply is the step for the tables of this package, which reach each other through m.
type apply struct {
	applyStep
	m *Machine

	// Readers of the command in hand and of its body: the same for the whole entry, because each
	// would otherwise be on the heap.
	cmd, body codec.Coder
}

// encode is [command.Encode] for an answer or event of about size bytes. It writes only the fields of the
// cluster version, because the hash covers the result.
func (a *applyStep) encode(m command.Message, size int) []byte {
	a.writer = codec.Coder{Buf: make([]byte, 0, size), Version: a.version}
	m.Fields(&a.writer)
	return a.writer.Buf
}

// part is one noun of the machine: sessions, locks, keys, counters, tasks, fences, limits.
type part interface {
	// due does, in the order (time, name), all that is due at a.clock.
	due(a *apply)
	// next is the cluster time at which something will be due.
	next() (clock uint64, some bool)
	// ended drops what hangs on a session that has just ended.
	ended(a *apply, s command.SessionID, crashed bool)
	// Fields codes the whole part for a snapshot, in one order whatever its history.
	Fields(k *codec.Coder)
}

// timeless is embedded by the parts to which time does nothing.
type timeless struct{}

func (timeless) due(*apply) {}

func (timeless) next() (clock uint64, some bool) { return 0, false }

// expect makes room for n events of the command in hand, and one of each other command.
func (a *applyStep) expect(n int) { a.out.Events = slices.Grow(a.out.Events, n+len(a.out.Answers)) }

// tell records an event.
func (a *applyStep) tell(e command.Event) {
	if a.out.Events == nil { // where one command has news the others mostly have, too
		a.out.Events = make([]command.Event, 0, len(a.out.Answers))
	}
	a.out.Events = append(a.out.Events, e)
}

// publish records an observable event under the next revision and returns that. It does not add
// the event to the history. Events of finished tasks are told to those who watch now and not kept:
// they are as many as the tasks, and whoever missed one asks for its task.
func (a *applyStep) publish(e command.Event) command.Rev {
	a.rev++
	e.Rev = a.rev
	a.tell(e)
	return e.Rev
}

// change publishes an event and keeps it in the history.
func (a *apply) change(e command.Event) command.Rev {
	e.Rev = a.publish(e)
	a.m.history.add(e)
	return e.Rev
}

// mint returns a new id: unique and growing over all kinds of ids.
func (m *shared) mint() uint64 {
	m.ids++
	return m.numbered(m.ids)
}

// numbered puts the incarnation on top of a counter of the machine.
func (m *shared) numbered(counter uint64) uint64 {
	return m.incarnation<<command.CounterBits | counter
}

// follow returns the number after last: consecutive within an incarnation, and the first
// of the present one after a number of an earlier.
func (m *shared) follow(last uint64) uint64 {
	return max(last+1, m.numbered(1))
}

// Apply carries out one committed raft entry. An entry that was applied before
// changes nothing, and neither does an empty one, raft's own. An error means that
// the entry, or what it would do, breaks the log's rules: nothing of it is kept and
// the replica must stop. The Outcome does not alias entry.
func (m *Machine) Apply(index, term uint64, entry []byte) (command.Outcome, error) {
	if index <= m.applied {
		return command.Outcome{}, nil
	}
	if term < m.term {
		return command.Outcome{}, fmt.Errorf("machine: entry %d has term %d after term %d", index, term, m.term)
	}
	if len(entry) == 0 {
		m.applied, m.term = index, term
		return command.Outcome{}, nil
	}
	stamp, cmds, err := command.DecodeEntry(entry)
	if err != nil {
		return command.Outcome{}, fmt.Errorf("machine: entry %d: %w", index, err)
	}
	if stamp.Clock < m.clock {
		return command.Outcome{}, fmt.Errorf("machine: entry %d: the cluster clock goes back from %d to %d ns", index, m.clock, stamp.Clock)
	}
	if stamp.Version > m.version {
		return command.Outcome{}, fmt.Errorf("machine: entry %d is of cluster version %d, but the state is at version %d", index, stamp.Version, m.version)
	}
	if err := foreign(index, cmds); err != nil {
		return command.Outcome{}, err
	}
	out := command.Outcome{Stamp: stamp, Answers: make([]command.Answer, len(cmds))}
	a := &apply{m: m, applyStep: applyStep{shared: &m.shared, index: index, clock: m.clock, wall: stamp.Wall, out: &out}}
	a.budget = m.budgetFor(cmds)
	out.WallJump = m.followWall(&stamp, term)
	m.runDue(a, stamp.Clock)
	a.clock = stamp.Clock
	produced := m.produced()
	for i, raw := range cmds {
		m.command(a, raw, &out.Answers[i])
		m.tasks.settle(&a.applyStep)
	}
	m.catchUp(a, produced)
	m.applied, m.term, m.clock, m.wall = index, term, stamp.Clock, stamp.Wall
	m.chain(entry, &out)
	return out, nil
}

// runDue does all that falls due up to clock, each at its own time and in the order
// (time, part, name), as if an entry had come at that time.
//
// Without this a lock whose delay is over would be free and have waiters, until somebody
// else happened to touch it. And were all of it done at the time of the entry, a hold of
// 10 s at most, granted by a delay that was over 3 s ago, would last 13 s.
//
// A part that has used its budget is left for the next entry.
func (m *Machine) runDue(a *apply, clock uint64) {
	var spent uint // a bit for each part
	for {
		first := -1
		var at uint64
		for i, p := range m.parts {
			if t, some := p.next(); some && t <= clock && spent>>i&1 == 0 && (first < 0 || t < at) {
				first, at = i, t
			}
		}
		if first < 0 {
			return
		}
		// Never back: a queue's shorter Retention, say, sets alarms for times that have passed.
		a.clock = max(a.clock, at)
		a.refused = false
		if m.parts[first].due(a); a.refused {
			spent |= 1 << first
		}
	}
}

// Applied returns the raft index of the last entry.
func (m *Machine) Applied() uint64 { return m.applied }

// Term returns the raft term of the last entry.
func (m *Machine) Term() uint64 { return m.term }

// Clock returns the cluster time of the last entry, ns.
func (m *Machine) Clock() uint64 { return m.clock }

// Hash chains all entries, answers and events so far: two replicas that applied
// the same index and differ in it have diverged (R1).
func (m *Machine) Hash() uint64 { return m.hash }

// NextDue returns the earliest cluster time at which an entry would do something by
// itself. The leader stamps a Tick by then: on an idle cluster no other entry comes, and
// a waiter would wait for ever behind a lock delay. It is not after [Machine.Clock] while there
// is a backlog, which only Ticks work off at full speed; see backlog.go.
func (m *Machine) NextDue() (clock uint64, some bool) {
	for _, p := range m.parts {
		if t, ok := p.next(); ok && (!some || t < clock) {
			clock, some = t, true
		}
	}
	return clock, some
}

// Expirable returns when a session may be overdue: from then on the leader proposes
// Expire. It is the earliest deadline, or a little before that; an Expire that comes too
// early finds nobody and does no harm.
func (m *Machine) Expirable() (clock uint64, some bool) {
	if len(m.sessions.deadlines) == 0 {
		return 0, false
	}
	return m.sessions.deadlines[0].due, true
}

func invalid(why string) command.Result {
	return command.Result{Code: command.Invalid, Body: []byte(why)}
}

// later adds a duration to a cluster time; the end of time is the latest. Durations come
// from callers: a TTL of 1<<64-1 ns would otherwise have been over before it began.
func later(clock, ns uint64) uint64 {
	if clock+ns < clock {
		return 1<<64 - 1
	}
	return clock + ns
}

// cloned copies what is kept of a message, whose bytes belong to raft's entry and would
// keep all of that alive.
func cloned(b []byte) []byte { return append([]byte(nil), b...) }

// sortedKeys gives a map the one order that every replica sees.
func sortedKeys[K ~uint64 | ~string, V any](m map[K]V) []K {
	return slices.Sorted(maps.Keys(m))
}

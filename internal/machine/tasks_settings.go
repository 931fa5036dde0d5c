package machine

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/version"
)

// From version 2 on, a session declares the settings that its process sets, and changes no others.
// For each setting, the newest declaration of an open session is in force.
//
// When a session ends, the settings that it set follow the remaining declarations. One that none of
// them sets returns to its default if the queue has a live worker, and otherwise keeps its value, so
// that stopping a service changes nothing. A retention is never shortened that way, because that
// would delete tasks.

// Setting is a set of queue settings.
type Setting uint64

// The settings that can be declared; stored in logs and snapshots.
const (
	SetMaxReady Setting = 1 << iota
	SetRetention
	SetMaxRunning
	SetRate // Every, Burst, Starts and Per
	SetDeadRetention
	SetMaxPerKey
)

// adoptSettings copies some settings from another value.
func adoptSettings(m, from *QueueSettings, some Setting) {
	if some&SetMaxReady != 0 {
		m.MaxReady = from.MaxReady
	}
	if some&SetRetention != 0 {
		m.Retention = from.Retention
	}
	if some&SetDeadRetention != 0 {
		m.DeadRetention = from.DeadRetention
	}
	if some&SetMaxRunning != 0 {
		m.MaxRunning = from.MaxRunning
	}
	if some&SetMaxPerKey != 0 {
		m.MaxPerKey = from.MaxPerKey
	}
	if some&SetRate != 0 {
		m.Every, m.Burst, m.Starts, m.Per = from.Every, from.Burst, from.Starts, from.Per
	}
}

// Declaration is the body of OpQueue. At version 1, or with neither Set nor Worker, it replaces all
// settings and the answer is empty. Otherwise the answer's Body is a SettingsChange.
//
// QueueSettings has no length here, so a field of a later version is coded last.
type Declaration struct {
	QueueSettings
	Set      Setting // the settings that the sender sets; a 0 among them lifts a limit
	Worker   bool    // the sender runs tasks of the queue
	Withdraw bool    // it ends the sender's declaration, as the end of its session does; the answer is empty
}

func (m *Declaration) fields(k *coder) {
	m.QueueSettings.fields(k)
	if k.has(version.Second) {
		k.u64((*uint64)(&m.Set))
		k.flag(&m.Worker)
		k.flag(&m.Withdraw)
	}
}

// SettingsChange is the Body of EventSettings and of the answer to a Declaration.
type SettingsChange struct {
	Before, After QueueSettings
	Node          string // whose declaration was made or has ended
	Ended         bool
}

func (m *SettingsChange) fields(k *coder) {
	nested(k, &m.Before)
	nested(k, &m.After)
	k.str(&m.Node)
	k.flag(&m.Ended)
}

// nested codes a message inside another one with its length in front, so that both can gain fields.
func nested(k *coder, m Message) {
	if !k.reading {
		at := len(k.b)
		k.b = append(k.b, 0)
		m.fields(k)
		k.prefix(at)
		return
	}
	var one []byte
	k.bytes(&one)
	rest := k.b
	k.b = one
	if m.fields(k); k.err == nil {
		k.b = rest
	}
}

// declaration is what one open session has declared for one queue.
type declaration struct {
	session SessionID
	Declaration
}

func (d *declaration) fields(k *coder) { k.u64((*uint64)(&d.session)); d.Declaration.fields(k) }

// declarers indexes the declarations of all queues by session.
type declarers struct {
	queues map[SessionID]map[string]struct{}
	n      uint64
}

func (d *declarers) add(id SessionID, queue string) {
	if d.queues == nil {
		d.queues = map[SessionID]map[string]struct{}{}
	}
	if d.queues[id] == nil {
		d.queues[id] = map[string]struct{}{}
	}
	d.queues[id][queue] = struct{}{}
	d.n++
}

func (d *declarers) remove(id SessionID, queue string) {
	if delete(d.queues[id], queue); len(d.queues[id]) == 0 {
		delete(d.queues, id)
	}
	d.n--
}

func (d *declarers) has(id SessionID, queue string) bool {
	_, found := d.queues[id][queue]
	return found
}

func (q *queue) declarationOf(id SessionID) int {
	return slices.IndexFunc(q.declared, func(d declaration) bool { return d.session == id })
}

// set answers OpQueue. New settings apply to what follows: no task in the queue is turned away.
func (t *tasks) set(a *apply, s *session, c *Declaration) Result {
	if why := checkName(c.Queue); why != "" {
		return invalid("queue " + why)
	}
	if c.Withdraw {
		if t.declarers.has(s.id, c.Queue) {
			t.withdrawFrom(a, t.queues[c.Queue], s)
		}
		return Result{}
	}
	if t.crowded(c.Queue) {
		return full("queues", t.limit.Queues)
	}
	change := SettingsChange{Node: s.opening.node}
	if c.Set == 0 && !c.Worker {
		t.configure(a, t.queue(c.Queue), c.QueueSettings, &change)
		return Result{}
	}
	known := t.declarers.has(s.id, c.Queue)
	if !known && t.declarers.n >= t.limit.Workers {
		return full("sessions that configure queues", t.limit.Workers)
	}
	q := t.queue(c.Queue)
	q.savedDeclared.before(q)
	switch {
	case known: // a repeated declaration keeps its place
		q.declared[q.declarationOf(s.id)].Declaration = *c
	case s.ending == "":
		q.declared = append(q.declared, declaration{s.id, *c})
		t.declarers.add(s.id, c.Queue)
	}
	t.configure(a, q, q.settings, &change)
	return Result{Body: a.encode(&change, 128)}
}

// configure puts the declarations in force on top of base. It completes change, and reports it to
// the sessions with a declaration if the settings differ.
func (t *tasks) configure(a *apply, q *queue, base QueueSettings, change *SettingsChange) {
	for i := range q.declared {
		adoptSettings(&base, &q.declared[i].QueueSettings, q.declared[i].Set)
	}
	change.Before, change.After = q.settings, withDefaults(base)
	t.enforce(a, q, change.After)
	if change.Before == change.After || len(q.declared) == 0 {
		return
	}
	body := a.encode(change, 128)
	for i := range q.declared {
		a.tell(Event{Kind: EventSettings, Session: q.declared[i].session, Name: q.settings.Queue, Body: body})
	}
}

// withdraw ends the declarations of a session that has ended.
func (t *tasks) withdraw(a *apply, id SessionID) {
	if len(t.declarers.queues[id]) == 0 {
		return
	}
	for _, name := range sortedKeys(t.declarers.queues[id]) {
		t.withdrawFrom(a, t.queues[name], t.sessions.byID[id])
	}
}

func (t *tasks) withdrawFrom(a *apply, q *queue, s *session) {
	q.savedDeclared.before(q)
	i := q.declarationOf(s.id)
	set := q.declared[i].Set
	q.declared = slices.Delete(q.declared, i, i+1)
	t.declarers.remove(s.id, q.settings.Queue)
	base := q.settings
	if t.hasLiveWorker(q, a.clock) {
		defaults := withDefaults(QueueSettings{})
		defaults.Retention = max(defaults.Retention, base.Retention)
		if base.DeadRetention > defaultDeadRetention {
			defaults.DeadRetention = base.DeadRetention
		}
		adoptSettings(&base, &defaults, set)
	}
	t.configure(a, q, base, &SettingsChange{Node: s.opening.node, Ended: true})
}

// hasLiveWorker does not count sessions that are about to end: when all workers fail together, the
// order in which their sessions expire must not lift a limit.
func (t *tasks) hasLiveWorker(q *queue, clock uint64) bool {
	return slices.ContainsFunc(q.declared, func(d declaration) bool {
		s := t.sessions.open(d.session)
		return d.Worker && s.ending == "" && !s.silent(clock)
	})
}

// undeclare drops the declarations for a queue and leaves its settings as they are. Their sessions
// get an EventSettings without a Body.
func (t *tasks) undeclare(a *apply, q *queue) {
	q.savedDeclared.before(q)
	for i := range q.declared {
		t.declarers.remove(q.declared[i].session, q.settings.Queue)
		a.tell(Event{Kind: EventSettings, Session: q.declared[i].session, Name: q.settings.Queue})
	}
	q.declared = nil
}

// undeclareAll is undeclare for every queue.
func (t *tasks) undeclareAll(a *apply) {
	for _, name := range sortedKeys(t.queues) {
		t.undeclare(a, t.queues[name])
	}
}

// declarationFields codes the declarations of each queue, the oldest first.
func (t *tasks) declarationFields(k *coder) {
	if !k.reading {
		t.writeQueues(k, func(q *queue) *barrier { return &q.savedDeclared }, func(k *coder, q *queue) { list(k, &q.declared) })
		return
	}
	for _, name := range sortedKeys(t.queues) {
		q := t.queues[name]
		list(k, &q.declared)
		for i := range q.declared {
			if t.declarers.has(q.declared[i].session, name) {
				k.fail("two declarations of one session")
				return
			}
			t.declarers.add(q.declared[i].session, name)
		}
	}
}

// checkDeclarations verifies that only open sessions have declarations (L3), and their index.
func (t *tasks) checkDeclarations() error {
	var n uint64
	for name, q := range t.queues {
		for i := range q.declared {
			n++
			if id := q.declared[i].session; t.sessions.open(id) == nil || !t.declarers.has(id, name) {
				return fmt.Errorf("L3: session %x is not open and configures queue %q", uint64(id), name)
			}
		}
	}
	if n != t.declarers.n {
		return fmt.Errorf("tasks: %d declarations are counted as %d", n, t.declarers.n)
	}
	return nil
}

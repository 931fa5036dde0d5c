package machine

import (
	"fmt"

	"github.com/google/btree"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// keys is the ordered store. Every change of a key has a revision of its own and an
// event; those of one transaction are consecutive, and the last is marked Last. With one
// revision for all of them, a watcher that lost its stream in the middle could go on neither
// from it nor from the next without a gap or a change twice.
//
//	put a 1, put b 2, delete a      at revision 7
//	events: put a at 8, put b at 9, delete a at 10, Last
//
// There is one command that changes keys, Txn, and it either does all that it says or nothing.
// No old versions are kept: who needs them watches, or reads the history.
type keys struct {
	byName *btree.BTreeG[*record]
	index  map[string]*record     // the same records: a look-up in the tree misses the cache at every level
	owned  *btree.BTreeG[*record] // ephemeral ones, by (session, key)
	mortal table.Heap[*record]    // those with a lifetime, the next to go first
	aging  table.Heap[*record]    // likewise those whose lifetime is in real time

	// appended has the last number given in a directory. It survives its keys, or a number would
	// be given to two of them.
	appended map[string]uint64
	floor    uint64 // no number of a deleted directory is above it; new directories begin there

	saved     table.Barrier
	savedDirs table.MapBarrier

	bytes uint64 // of all keys, and of the names in appended, see keySize and dirSize
	limit *command.Bounds
	real  *table.RealClock

	// Of the transaction in hand, kept for the next one: nothing of it is state.
	made   []keyChange
	answer command.TxnAnswer
}

// record is a key and what ends it.
type record struct {
	command.KeyEntry
	due   uint64 // cluster time at which it goes, ns; 0 stays
	place int32  // in keys.mortal or keys.aging
	real  bool   // due is a real time
}

// lifetimes returns the heap in which r is if it has a lifetime.
func (t *keys) lifetimes(r *record) *table.Heap[*record] {
	if r.real {
		return &t.aging
	}
	return &t.mortal
}

func (r *record) Less(o *record) bool { return r.due < o.due || r.due == o.due && r.Key < o.Key }

func (r *record) SetIndex(i int) { r.place = int32(i) }

const keyDegree = 32 // of the trees

func newKeys() keys {
	return keys{
		byName: btree.NewG(keyDegree, func(a, b *record) bool { return a.Key < b.Key }),
		owned: btree.NewG(keyDegree, func(a, b *record) bool {
			return a.Session < b.Session || a.Session == b.Session && a.Key < b.Key
		}),
		index: map[string]*record{}, appended: map[string]uint64{},
	}
}

func (t *keys) get(key string) *record { return t.index[key] }

// find is get for commands.
func (t *keys) find(key string) *record { return t.index[key] }

// txn carries a transaction out.
func (t *keys) txn(a *apply, c *command.Txn) command.Result {
	if r := t.refuse(a, c); r.Code != command.OK {
		return r
	}
	if hold, ok := a.m.locks.reserved.covering(c); ok {
		delete(a.m.locks.reserved, hold)
	}
	answer := &t.answer
	made := changes{next: a.m.LastRev + 1, all: t.made[:0]}
	size := 0
	for i := range c.Ops {
		done := t.operate(a, &c.Ops[i], &made)
		size += entryBytes + len(done.Key) + len(done.Old.Key) + len(done.Old.Value)
		answer.Done = append(answer.Done, done)
	}
	rev := made.tell(a) // before the tasks: one that is dead at once takes a revision, too
	for i := range c.Submits {
		answer.Submitted = append(answer.Submitted, a.m.tasks.Enqueue(&a.Step, &c.Submits[i]))
	}
	if a.ClusterVersion >= version.Third {
		updateGates(a, c, answer)
	}
	r := command.Result{Rev: rev, Body: a.Encode(answer, size)}
	clear(answer.Done) // what they point to is not kept alive
	clear(made.all)
	t.answer, t.made = command.TxnAnswer{Done: answer.Done[:0]}, made.all
	return r
}

// updateGates releases the tasks that wait for a key which a transaction has deleted or made
// temporary, and holds back its own gated tasks. So no key that holds tasks can expire.
func updateGates(a *apply, c *command.Txn, answer *command.TxnAnswer) {
	for i := range c.Ops {
		key := answer.Done[i].Key
		if op := &c.Ops[i]; op.Kind == command.KeyDelete || op.TTL != 0 || op.Session != 0 {
			a.m.tasks.OpenGate(&a.Step, key)
		} else if i == len(c.Ops)-1 {
			for j := range c.Submits {
				a.m.tasks.Gate(&a.Step, key, &c.Submits[j], &answer.Submitted[j])
			}
		}
	}
}

// refuse looks at whatever can speak against a transaction, before anything is changed:
// nothing is ever taken back.
//
// The order of the checks is part of the answer. A caller whose lock is gone is told that,
// and not that a key has changed, which the next holder may have done.
func (t *keys) refuse(a *apply, c *command.Txn) command.Result {
	if why := c.Problem(); why != "" {
		return table.Invalid(why)
	}
	for i := range c.Guards {
		if !a.m.locks.holds(&c.Guards[i]) {
			return command.Result{Code: command.StaleToken}
		}
	}
	for i := range c.Ops {
		if s := c.Ops[i].Session; s != 0 && a.m.sessions.open(s) == nil {
			return command.Result{Code: command.NoSession, N: uint64(s)}
		}
	}
	for i := range c.Checks {
		if now := t.revision(c.Checks[i].Key); now != c.Checks[i].Rev {
			return command.Result{Code: command.Conflict, Rev: now, N: uint64(i)}
		}
	}
	if r := t.lacks(c, a.m.locks.reserved); r.Code != command.OK {
		return r
	}
	for i := range c.Submits {
		if r := a.m.tasks.CheckSubmit(&c.Submits[i]); r.Code != command.OK {
			return command.Result{Code: command.Refused, N: uint64(i), Body: a.Encode(&r, 64)}
		}
	}
	return command.Result{}
}

// entryBytes is what an encoded entry takes beside its key and value, mostly. The buffer
// is made that large at once, because a value of 1 MiB would else be copied again and
// again as it grows.
const entryBytes = 32

// revision returns 0 for a key that does not exist.
func (t *keys) revision(key string) command.Rev {
	if r := t.find(key); r != nil {
		return r.Rev
	}
	return 0
}

// changes collects what a transaction changes, so that the last event can be marked.
type changes struct {
	next command.Rev // of the change after those in all
	all  []keyChange
}

type keyChange struct {
	kind command.EventKind
	command.Change
}

func (c *changes) add(kind command.EventKind, one command.Change) {
	c.all = append(c.all, keyChange{kind, one})
	c.next++
}

// tell records the events and returns the revision of the last change; 0 if there was none.
func (c *changes) tell(a *apply) (last command.Rev) {
	for i := range c.all {
		one := &c.all[i]
		size := 2*(len(one.Entry.Key)+entryBytes) + len(one.Entry.Value) + len(one.Prev.Value)
		body := a.Encode(&one.Change, size)
		last = a.change(command.Event{Kind: one.kind, Name: one.Entry.Key, Body: body, Last: i == len(c.all)-1})
	}
	return last
}

// operate does one operation. Those before it in the transaction have happened for it.
func (t *keys) operate(a *apply, op *command.KeyOp, made *changes) command.KeyDone {
	key := op.Key
	if op.Kind == command.KeyAppend {
		key = t.number(a.m, op.Key)
	}
	done := command.KeyDone{Key: key}
	old := t.find(key)
	if old != nil && op.WantOld {
		done.HadOld, done.Old = true, old.KeyEntry
	}
	switch {
	case op.Kind != command.KeyDelete:
		done.Rev = made.next
		t.put(a, key, op, old, made)
	case old != nil:
		done.Rev = made.next
		t.remove(old, false, made)
	}
	return done
}

// number returns the next free key of a directory. A number that somebody put there
// by hand is passed over, once, because an append never replaces.
func (t *keys) number(m *Machine, dir string) string {
	t.savedDirs.BeforeWrite(dir)
	if t.appended[dir] == 0 {
		t.bytes += dirSize(dir)
		t.appended[dir] = t.floor
	}
	for {
		t.appended[dir] = m.NextAfter(t.appended[dir])
		if key := fmt.Sprintf("%s%0*d", dir, command.KeyDigits, t.appended[dir]); t.get(key) == nil {
			return key
		}
	}
}

// put changes the record of a key, or makes one if r is nil. It replaces the value and never writes
// into it: events and answers of the transaction share the old one.
func (t *keys) put(a *apply, key string, op *command.KeyOp, r *record, made *changes) {
	var change command.Change
	if r == nil {
		r = &record{KeyEntry: command.KeyEntry{Key: key, Created: made.next}}
		t.byName.ReplaceOrInsert(r)
		t.index[key] = r
	} else {
		t.saved.BeforeWrite(r)
		change.HadPrev, change.Prev = true, r.KeyEntry
		t.detach(r) // before its session and its time change, by which it is filed
	}
	r.Value, r.Rev, r.Session, r.due = table.Clone(op.Value), made.next, op.Session, 0
	if r.real = op.TTL != 0 && op.RealTime; r.real {
		r.due = table.Later(a.Now(), op.TTL)
	} else if op.TTL != 0 {
		r.due = table.Later(a.Clock, op.TTL)
	}
	t.attach(r)
	change.Entry = r.KeyEntry
	made.add(command.EventPut, change)
}

// remove deletes a key; expired says that a session or a lifetime ended it.
func (t *keys) remove(r *record, expired bool, made *changes) {
	t.byName.Delete(r)
	delete(t.index, r.Key)
	t.detach(r)
	made.add(command.EventDelete, command.Change{Entry: command.KeyEntry{Key: r.Key, Rev: made.next}, HadPrev: true, Prev: r.KeyEntry, Expired: expired})
}

// link files a record in all places where something looks for it.
func (t *keys) link(r *record) {
	t.byName.ReplaceOrInsert(r)
	t.index[r.Key] = r
	t.attach(r)
}

// attach files a record with what ends it, so that a key can neither outlive its session (L3) nor
// its lifetime.
func (t *keys) attach(r *record) {
	t.bytes += r.size()
	if r.Session != 0 {
		t.owned.ReplaceOrInsert(r)
	}
	if r.due != 0 {
		t.lifetimes(r).Push(r)
	}
}

// detach takes r away from what would end it, and its bytes from the sum: whoever calls
// it drops the record or attaches it again.
func (t *keys) detach(r *record) {
	t.bytes -= r.size()
	if r.Session != 0 {
		t.owned.Delete(r)
	}
	if r.due != 0 {
		t.lifetimes(r).Remove(int(r.place))
	}
}

// expire deletes a key whose session or lifetime has ended: a change of its own.
func (t *keys) expire(a *apply, r *record) {
	if n := len(a.Out.Events); n >= 64 && n == cap(a.Out.Events) { // a whole slice may follow
		a.ReserveEvents(max(n, min(a.Allowed, 1024)))
	}
	made := changes{next: a.m.LastRev + 1, all: t.made[:0]}
	t.remove(r, true, &made)
	made.tell(a)
	clear(made.all)
	t.made = made.all
}

func (t *keys) due(a *apply) {
	for len(t.mortal) > 0 && t.mortal[0].due <= a.Clock && a.Spend(table.WorkKeyTimers) {
		t.expire(a, t.mortal[0])
	}
	for len(t.aging) > 0 && t.aging[0].due <= a.Now() && a.Spend(table.WorkKeyTimers) {
		t.expire(a, t.aging[0])
	}
}

func (t *keys) next() (clock uint64, some bool) {
	if len(t.aging) > 0 {
		clock, some = t.real.ClockAt(t.aging[0].due)
	}
	if len(t.mortal) > 0 && (!some || t.mortal[0].due < clock) {
		return t.mortal[0].due, true
	}
	return clock, some
}

// ended deletes the keys of a session, in the order of their names.
func (t *keys) ended(a *apply, s command.SessionID, _ bool) {
	for _, r := range t.of(s, t.owned.Len()) {
		t.expire(a, r)
	}
}

// of lists the first keys of a session before any is deleted, because a tree must not change
// while it is walked.
func (t *keys) of(s command.SessionID, most int) (all []*record) {
	t.owned.AscendGreaterOrEqual(&record{KeyEntry: command.KeyEntry{Session: s}}, func(r *record) bool {
		if r.Session == s {
			all = append(all, r)
		}
		return r.Session == s && len(all) < most
	})
	return all
}

// Fields codes the records by key; the other trees follow from them.
func (t *keys) Fields(k *codec.Coder) {
	n := k.Count(t.byName.Len())
	if k.Reading {
		t.index = make(map[string]*record, min(uint64(n), k.Remaining()/16)) // n is only a claim
		for i := 0; i < n && k.Err == nil; i++ {
			k.Recycle()
			t.restore(k)
		}
	} else if n > 0 {
		t.write(k)
	}
	numbers(k, &t.savedDirs, t.appended)
	if k.Has(version.Second) {
		k.Uint64(&t.floor)
	}
	if k.Reading {
		for dir := range t.appended {
			t.bytes += dirSize(dir)
		}
	}
}

func (t *keys) write(k *codec.Coder) {
	tree := t.byName
	im := t.saved.Freeze(k, func(k *codec.Coder, id codec.RecordID) (any, bool) { id.Addr.(*record).Fields(k); return nil, true })
	if v := k.View; v != nil {
		tree = tree.Clone() // copy-on-write, so adding and deleting a key need no barrier
		im.Newer = func(id codec.RecordID) bool { return id.Addr.(*record).Created > command.Rev(v.Rev) }
	}
	k.Defer(func(k *codec.Coder) {
		batch := make([]*record, 0, 32)
		flush := func() {
			prefetch(batch)
			for i := 0; i < len(batch) && k.Yield(); i++ {
				im.Write(k, codec.RecordID{Addr: batch[i]})
			}
			batch = batch[:0]
		}
		tree.Ascend(func(r *record) bool {
			if batch = append(batch, r); len(batch) == cap(batch) {
				flush()
			}
			return k.Err == nil
		})
		flush()
	})
}

// prefetch reads records into the cache. They are scattered in memory, and in a short loop the
// processor waits for many of them at once.
//
//go:noinline
func prefetch(records []*record) (sum byte) {
	for _, r := range records {
		sum += byte(len(r.Key)) + byte(r.due)
	}
	for _, r := range records {
		if len(r.Key) > 0 && len(r.Value) > 0 {
			sum += r.Key[0] + r.Value[0] + r.Value[len(r.Value)-1]
		}
	}
	return sum
}

func (r *record) Fields(k *codec.Coder) {
	r.KeyEntry.Fields(k)
	if k.Has(version.Second) {
		k.Bool(&r.real)
	}
	if r.real {
		k.RealTime(&r.due)
	} else {
		k.ClusterTime(&r.due)
	}
}

// restore reads one record. A second one of the same key must be refused: link would replace the
// first in the tree only, and the end of its lifetime would delete the second.
func (t *keys) restore(k *codec.Coder) {
	r := &record{}
	if r.Fields(k); k.Err != nil {
		return
	}
	if t.get(r.Key) != nil {
		k.Fail("key twice")
		return
	}
	r.Value = table.Clone(r.Value)
	t.link(r)
}

// check looks for keys that nothing would ever end, or that end twice (L3), and for a sum
// that has drifted from what it counts: a store that is thought to be full refuses
// everybody.
func (t *keys) check(open func(command.SessionID) bool) error {
	owned, mortal := 0, 0
	var bytes uint64
	var err error
	t.byName.Ascend(func(r *record) bool {
		bytes += r.size()
		if r.Session != 0 {
			owned++
			if !open(r.Session) || !t.owned.Has(r) {
				err = fmt.Errorf("L3: key %q belongs to session %x, which is not open", r.Key, uint64(r.Session))
			}
		}
		if r.due != 0 {
			mortal++
			if h := *t.lifetimes(r); int(r.place) >= len(h) || h[r.place] != r {
				err = fmt.Errorf("keys: %q is out of its place among the mortal", r.Key)
			}
		}
		return err == nil
	})
	if err == nil && (owned != t.owned.Len() || mortal != len(t.mortal)+len(t.aging)) {
		err = fmt.Errorf("L3: %d of %d keys have sessions and %d lifetimes; %d and %d are filed", owned, t.byName.Len(), mortal, t.owned.Len(), len(t.mortal)+len(t.aging))
	}
	if err == nil && len(t.index) != t.byName.Len() {
		err = fmt.Errorf("keys: %d of %d are in the index", len(t.index), t.byName.Len())
	}
	for dir := range t.appended {
		bytes += dirSize(dir)
	}
	if err == nil && bytes != t.bytes {
		err = fmt.Errorf("keys: they have %d bytes and are counted as %d", bytes, t.bytes)
	}
	return err
}

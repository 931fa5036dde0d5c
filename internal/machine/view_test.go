package machine

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

// pauses is a Locker that calls a function whenever it is released.
type pauses func()

func (pauses) Lock()     {}
func (p pauses) Unlock() { p() }

func encodeView(t require.TestingT, v *View, paused func()) (all []byte) {
	var size int64
	err := v.Encode(pauses(paused), func(n int64) error { size = n; return nil }, func(b []byte) error { all = append(all, b...); return nil })
	require.NoError(t, err)
	require.Len(t, all, int(size))
	return all
}

func requireSameSnapshot(t require.TestingT, want, got []byte) {
	if at := commonPrefix(string(want), string(got)); at != len(want) || at != len(got) {
		require.Fail(t, "missed write barrier", "a view differs from the snapshot of its index from byte %d of %d", at, len(want))
	}
}

// applyUnderView is Apply, and fails if the entry changes a record without calling its write barrier.
func applyUnderView(t require.TestingT, m *Machine, index, term uint64, entry []byte) (Outcome, error) {
	want, view := m.Encode(), m.Freeze()
	out, err := m.Apply(index, term, entry)
	requireSameSnapshot(t, want, encodeView(t, view, func() {}))
	return out, err
}

func newChance(t *testing.T, seed uint64) *chance {
	return &chance{Rand: rand.New(rand.NewPCG(seed, 1)), t: t, m: New(), seqs: map[SessionID]uint64{}, done: map[Op]bool{}}
}

// applyUnwatched applies a random entry with no view but those of the test.
func (c *chance) applyUnwatched() {
	_, err := c.m.Apply(c.m.applied+1, 1, c.entry())
	require.NoError(c.t, err)
}

func TestAViewKeepsItsStateWhileEntriesAreApplied(t *testing.T) {
	for seed := range uint64(12) {
		c := newChance(t, seed)
		var older *View
		var olderWant []byte
		for range 8 {
			for range 20 {
				c.applyUnwatched()
			}
			want, view := c.m.Encode(), c.m.Freeze()
			if older != nil { // two views at a time
				requireSameSnapshot(t, olderWant, encodeView(t, older, func() {
					older.slice = 1 + c.IntN(3) // the next pause comes within three records
					if c.IntN(3) == 0 {
						c.applyUnwatched()
					}
				}))
			}
			older, olderWant = view, want
		}
	}
}

// tables is a machine with one session that fills its tables.
type tables struct {
	tb    testing.TB
	m     *Machine
	owner SessionID
	seq   uint64

	watched bool // entries are applied under a view
}

func newTables(tb testing.TB) *tables {
	f := &tables{tb: tb, m: New()}
	f.do(OpVersion, &SetVersion{To: 2})
	f.owner = SessionID(f.do(OpOpenSession, &OpenSession{Node: "owner", TTL: 3600 * second}).N)
	return f
}

func (f *tables) do(op Op, body Message) Result { return f.send(Cmd{Op: op, Body: Encode(body)}) }

func (f *tables) send(c Cmd) Result {
	if !c.Op.Sessionless() {
		f.seq++
		c.Session, c.Seq, c.Floor = f.owner, f.seq, f.seq
	}
	apply := f.m.Apply
	if f.watched {
		apply = func(index, term uint64, entry []byte) (Outcome, error) {
			return applyUnderView(f.tb, f.m, index, term, entry)
		}
	}
	out, err := apply(f.m.applied+1, 1, AppendEntry(nil, Stamp{Clock: f.m.clock + 1}, [][]byte{c.Encode()}))
	if err != nil || out.Answers[0].Result.Code != OK {
		f.tb.Fatalf("command %d: %v, %+v", c.Op, err, out.Answers)
	}
	return out.Answers[0].Result
}

var tableValue = make([]byte, 100)

// largeTables adds a record of a name to each table that can be large.
var largeTables = []struct {
	name string
	add  func(f *tables, name string)
}{
	{"keys", func(f *tables, name string) {
		f.do(OpTxn, &Txn{Ops: []KeyOp{{Kind: KeyPut, Key: name, Value: tableValue}}})
	}},
	{"tasks", func(f *tables, _ string) {
		f.do(OpSubmit, &Submit{Queue: "plain", Tasks: []TaskSpec{{Payload: tableValue}}})
	}},
	{"keyed_tasks", func(f *tables, name string) {
		f.do(OpSubmit, &Submit{Queue: "keyed", Tasks: []TaskSpec{{Unique: name, FairKey: name, OrderKey: name[:len(name)-2]}}})
	}},
	{"finished_tasks", func(f *tables, _ string) {
		var ids SubmitAnswer
		require.NoError(f.tb, Decode(f.do(OpSubmit, &Submit{Queue: "finished", Tasks: []TaskSpec{{}}}).Body, &ids))
		f.do(OpCancelTask, &CancelTask{ID: ids.IDs[0]})
	}},
	{"locks", func(f *tables, name string) { f.do(OpAcquire, &Acquire{Space: SpaceLock, Name: name, Shared: true}) }},
	{"counters", func(f *tables, name string) { f.do(OpAdd, &Add{Name: name, Delta: 1}) }},
	{"fences", func(f *tables, name string) { f.do(OpAdmit, &Admit{Name: name, Token: Token(f.seq + 1)}) }},
	{"buckets", func(f *tables, name string) {
		f.do(OpTake, &Take{Name: "limiter", Limit: Limit{1, 3600 * second, 100}, Key: name, N: 1})
	}},
	{"once_keys", func(f *tables, name string) {
		f.send(Cmd{Op: OpAdd, Body: Encode(&Add{Name: "once", Delta: 1}), Once: OnceKey{Key: name}})
	}},
	{"sessions", func(f *tables, name string) { f.do(OpOpenSession, &OpenSession{Node: name, TTL: 3600 * second}) }},
}

// tableName has 16 bytes. Consecutive numbers give names that are far apart.
func tableName(i int) string { return fmt.Sprintf("key/%012x", uint32(i)*2654435761) }

func TestAViewOfALargeTableHoldsTheLockOnlyForSlices(t *testing.T) {
	const n = 4 * sliceRecords
	for _, table := range largeTables {
		t.Run(table.name, func(t *testing.T) {
			f := newTables(t)
			f.do(OpBounds, &Bounds{Events: 100})
			for i := range n {
				table.add(f, tableName(i))
			}
			want, view, paused := f.m.Encode(), f.m.Freeze(), 0
			require.Less(t, len(view.head), 1000, "the table was encoded by Freeze")
			requireSameSnapshot(t, want, encodeView(t, view, func() {
				for i := range 50 { // old names and new ones, so that maps grow while they are read
					table.add(f, tableName((paused*50+i)*7))
				}
				paused++
			}))
			require.GreaterOrEqual(t, paused, 2*n/sliceRecords)
			require.NoError(t, f.m.Check())
		})
	}
}

// The scripts and the random commands do not reach these changes.
func TestRareChangesCallTheirBarriers(t *testing.T) {
	f := newTables(t)
	f.watched = true
	for _, name := range []string{"a", "b", "c", "d"} {
		f.do(OpAdmit, &Admit{Name: name, Token: 1})
		f.do(OpDelete, &Delete{RecordFence, name})
	}
	backup, err := Backup(f.m.Encode())
	require.NoError(t, err)
	f.do(OpAdmit, &Admit{Name: "c", Token: 2})
	f.do(OpBounds, &Bounds{Fences: 3})
	f.do(OpAdmit, &Admit{Name: "e", Token: 1})
	require.NotContains(t, f.m.fences.byName, "b")

	var tasks SubmitAnswer
	delayed := TaskSpec{OrderKey: "lane", Delay: 60 * second}
	require.NoError(t, Decode(f.do(OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{delayed, delayed}}).Body, &tasks))
	f.do(OpRunNow, &RunNow{Queue: "q", ID: tasks.IDs[1]})
	f.do(OpRunNow, &RunNow{Queue: "q", ID: tasks.IDs[0]})

	for piece := range Pieces(backup) {
		f.do(OpRestore, piece)
	}
	require.Contains(t, f.m.fences.byName, "b")
}

func TestASlowViewDoesNotGrowByNewRecords(t *testing.T) {
	f := newTables(t)
	add := func(from int) {
		for i := from; i < from+10; i++ {
			for _, table := range largeTables {
				table.add(f, tableName(i))
			}
		}
	}
	add(0)
	view := f.m.Freeze()
	saved := func() (n int) {
		for _, im := range view.images {
			n += len(im.old)
		}
		return n
	}
	require.NoError(t, view.Encode(pauses(func() {}), func(int64) error {
		add(10)
		before := saved()
		add(10)
		add(20)
		require.Equal(t, before, saved())
		return nil
	}, func([]byte) error { return nil }))
}

func TestAViewThatHasEndedCostsNothing(t *testing.T) {
	f, stop := newTables(t), errors.New("stop")
	for i := range 2 * sliceRecords {
		largeTables[0].add(f, tableName(i))
	}
	for failing := range 8 {
		calls := 0
		call := func() error {
			if calls++; calls > failing {
				return stop
			}
			return nil
		}
		err := f.m.Freeze().Encode(pauses(func() {}), func(int64) error { return call() }, func([]byte) error { return call() })
		require.ErrorIs(t, err, stop)
		require.Equal(t, failing+1, calls, "it went on after an error")
		largeTables[0].add(f, tableName(0))
		require.Empty(t, f.m.keys.saved.images)
	}
}

func TestAViewOutlivesTheReplacementOfTheState(t *testing.T) {
	f := newTables(t)
	for _, table := range largeTables {
		table.add(f, tableName(1))
	}
	want, view := f.m.Encode(), f.m.Freeze()
	require.NoError(t, f.m.Restore(want))
	for _, table := range largeTables {
		table.add(f, tableName(1))
	}
	requireSameSnapshot(t, want, encodeView(t, view, func() {}))
}

func TestAChangeOfSizeBetweenThePassesIsAnError(t *testing.T) {
	for _, value := range [][]byte{nil, make([]byte, 200)} {
		f := newTables(t)
		largeTables[0].add(f, "a")
		err := f.m.Freeze().Encode(pauses(func() {}), func(int64) error { f.m.keys.get("a").Value = value; return nil }, func([]byte) error { return nil })
		require.ErrorIs(t, err, ErrViewChanged)
	}
}

func TestLoadReadsInPiecesWhatRestoreReads(t *testing.T) {
	f := newTables(t)
	for i := range 1500 {
		for _, table := range largeTables {
			table.add(f, tableName(i))
		}
	}
	f.do(OpTxn, &Txn{Ops: []KeyOp{{Kind: KeyPut, Key: "key/1", Value: bytes.Repeat([]byte("large"), 100_000)}}})
	f.do(OpRestore, &Restore{Size: 1 << 30, Data: bytes.Repeat([]byte("piece"), blockBytes/2)})
	state := f.m.Encode()
	for _, state := range append(scripted(t), state) {
		m, err := Load(iotest.HalfReader(bytes.NewReader(state)), int64(len(state)))
		require.NoError(t, err)
		require.True(t, slices.Equal(state, m.Encode()))
	}

	broken := errors.New("broken disk")
	for at := 0; at < len(state); at += len(state) / 7 {
		_, err := Load(bytes.NewReader(state[:at]), int64(len(state)))
		require.ErrorIs(t, err, io.ErrUnexpectedEOF)
		_, err = Load(io.MultiReader(bytes.NewReader(state[:at]), iotest.ErrReader(broken)), int64(len(state)))
		require.ErrorIs(t, err, broken)
	}
}

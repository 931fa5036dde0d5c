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

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// pauses is a Locker that calls a function whenever it is released.
type pauses func()

func (pauses) Lock()     {}
func (p pauses) Unlock() { p() }

func encodeView(t require.TestingT, v *codec.View, paused func()) (all []byte) {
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
func applyUnderView(t require.TestingT, m *Machine, index, term uint64, entry []byte) (command.Outcome, error) {
	want, view := m.Encode(), m.Freeze()
	out, err := m.Apply(index, term, entry)
	if bug, ok := errors.AsType[*PanicError](err); ok { // some callers expect other errors
		require.FailNow(t, bug.Error(), bug.Stack)
	}
	requireSameSnapshot(t, want, encodeView(t, view, func() {}))
	return out, err
}

func newChance(t *testing.T, seed uint64) *chance {
	return &chance{Rand: rand.New(rand.NewPCG(seed, 1)), t: t, m: newMachineAt(startVersion(seed)), seqs: map[command.SessionID]uint64{}, done: map[command.Op]bool{}}
}

// applyUnwatched applies a random entry with no view but those of the test.
func (c *chance) applyUnwatched() {
	_, err := c.m.Apply(c.m.applied+1, 1, c.entry())
	require.NoError(c.t, err)
}

func TestAViewKeepsItsStateWhileEntriesAreApplied(t *testing.T) {
	testsize.Large(t)
	for seed := range uint64(12) {
		c := newChance(t, seed)
		var older *codec.View
		var olderWant []byte
		for range 8 {
			for range 20 {
				c.applyUnwatched()
			}
			want, view := c.m.Encode(), c.m.Freeze()
			if older != nil { // two views at a time
				requireSameSnapshot(t, olderWant, encodeView(t, older, func() {
					older.SliceRecords = 1 + c.IntN(3) // the next pause comes within three records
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
	owner command.SessionID
	seq   uint64

	watched bool // entries are applied under a view
}

func newTables(tb testing.TB) *tables {
	f := &tables{tb: tb, m: New()}
	f.do(command.OpVersion, &command.SetVersion{To: 2})
	f.owner = command.SessionID(f.do(command.OpOpenSession, &command.OpenSession{Node: "owner", TTL: 3600 * second}).N)
	return f
}

func (f *tables) do(op command.Op, body command.Message) command.Result {
	return f.send(command.Cmd{Op: op, Body: command.Encode(body)})
}

func (f *tables) send(c command.Cmd) command.Result {
	if !c.Op.Sessionless() {
		f.seq++
		c.Session, c.Seq, c.Floor = f.owner, f.seq, f.seq
	}
	apply := f.m.Apply
	if f.watched {
		apply = func(index, term uint64, entry []byte) (command.Outcome, error) {
			return applyUnderView(f.tb, f.m, index, term, entry)
		}
	}
	out, err := apply(f.m.applied+1, 1, command.AppendEntry(nil, command.Stamp{Clock: f.m.clock + 1}, [][]byte{c.Encode()}))
	if err != nil || out.Answers[0].Result.Code != command.OK {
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
		f.do(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: name, Value: tableValue}}})
	}},
	{"tasks", func(f *tables, _ string) {
		f.do(command.OpSubmit, &command.Submit{Queue: "plain", Tasks: []command.TaskSpec{{Payload: tableValue}}})
	}},
	{"keyed_tasks", func(f *tables, name string) {
		f.do(command.OpSubmit, &command.Submit{Queue: "keyed", Tasks: []command.TaskSpec{{Unique: name, FairKey: name, OrderKey: name[:len(name)-2]}}})
	}},
	{"finished_tasks", func(f *tables, _ string) {
		var ids command.SubmitAnswer
		require.NoError(f.tb, command.Decode(f.do(command.OpSubmit, &command.Submit{Queue: "finished", Tasks: []command.TaskSpec{{}}}).Body, &ids))
		f.do(command.OpCancelTask, &command.CancelTask{ID: ids.IDs[0]})
	}},
	{"locks", func(f *tables, name string) {
		f.do(command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name, Shared: true})
	}},
	{"counters", func(f *tables, name string) { f.do(command.OpAdd, &command.Add{Name: name, Delta: 1}) }},
	{"fences", func(f *tables, name string) {
		f.do(command.OpAdmit, &command.Admit{Name: name, Token: command.Token(f.seq + 1)})
	}},
	{"buckets", func(f *tables, name string) {
		f.do(command.OpTake, &command.Take{Name: "limiter", Limit: command.Limit{Tokens: 1, Span: 3600 * second, Burst: 100}, Key: name, N: 1})
	}},
	{"once_keys", func(f *tables, name string) {
		f.send(command.Cmd{Op: command.OpAdd, Body: command.Encode(&command.Add{Name: "once", Delta: 1}), Once: command.OnceKey{Key: name}})
	}},
	{"sessions", func(f *tables, name string) {
		f.do(command.OpOpenSession, &command.OpenSession{Node: name, TTL: 3600 * second})
	}},
}

// tableName has 16 bytes. Consecutive numbers give names that are far apart.
func tableName(i int) string { return fmt.Sprintf("key/%012x", uint32(i)*2654435761) }

func TestAViewOfALargeTableHoldsTheLockOnlyForSlices(t *testing.T) {
	testsize.Large(t)
	const n = 4 * sliceRecords
	for _, large := range largeTables {
		t.Run(large.name, func(t *testing.T) {
			f := newTables(t)
			f.do(command.OpBounds, &command.Bounds{Events: 100})
			for i := range n {
				large.add(f, tableName(i))
			}
			want, view, paused := f.m.Encode(), f.m.Freeze(), 0
			require.Less(t, len(view.Head), 1000, "the table was encoded by Freeze")
			requireSameSnapshot(t, want, encodeView(t, view, func() {
				for i := range 50 { // old names and new ones, so that maps grow while they are read
					large.add(f, tableName((paused*50+i)*7))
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
		f.do(command.OpAdmit, &command.Admit{Name: name, Token: 1})
		f.do(command.OpDelete, &command.Delete{Kind: command.RecordFence, Name: name})
	}
	backup, err := Backup(f.m.Encode())
	require.NoError(t, err)
	f.do(command.OpAdmit, &command.Admit{Name: "c", Token: 2})
	f.do(command.OpBounds, &command.Bounds{Fences: 3})
	f.do(command.OpAdmit, &command.Admit{Name: "e", Token: 1})
	require.False(t, f.m.fences.Has("b"))

	var tasks command.SubmitAnswer
	delayed := command.TaskSpec{OrderKey: "lane", Delay: 60 * second}
	require.NoError(t, command.Decode(f.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{delayed, delayed}}).Body, &tasks))
	f.do(command.OpRunNow, &command.RunNow{Queue: "q", ID: tasks.IDs[1]})
	f.do(command.OpRunNow, &command.RunNow{Queue: "q", ID: tasks.IDs[0]})

	for piece := range Pieces(backup) {
		f.do(command.OpRestore, piece)
	}
	require.True(t, f.m.fences.Has("b"))
}

func TestASlowViewDoesNotGrowByNewRecords(t *testing.T) {
	f := newTables(t)
	add := func(from int) {
		for i := from; i < from+10; i++ {
			for _, large := range largeTables {
				large.add(f, tableName(i))
			}
		}
	}
	add(0)
	view := f.m.Freeze()
	saved := func() (n int) {
		for _, im := range view.Images {
			n += im.Size()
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
		view := f.m.Freeze()
		images := view.Images
		err := view.Encode(pauses(func() {}), func(int64) error { return call() }, func([]byte) error { return call() })
		require.ErrorIs(t, err, stop)
		require.Equal(t, failing+1, calls, "it went on after an error")
		largeTables[0].add(f, tableName(0))
		require.NotEmpty(t, images)
		for _, im := range images {
			require.Zero(t, *im, "a barrier still saves records for the view")
		}
	}
}

func TestAViewOutlivesTheReplacementOfTheState(t *testing.T) {
	f := newTables(t)
	for _, large := range largeTables {
		large.add(f, tableName(1))
	}
	want, view := f.m.Encode(), f.m.Freeze()
	require.NoError(t, f.m.Restore(want))
	for _, large := range largeTables {
		large.add(f, tableName(1))
	}
	requireSameSnapshot(t, want, encodeView(t, view, func() {}))
}

func TestAChangeOfSizeBetweenThePassesIsAnError(t *testing.T) {
	for _, value := range [][]byte{nil, make([]byte, 200)} {
		f := newTables(t)
		largeTables[0].add(f, "a")
		err := f.m.Freeze().Encode(pauses(func() {}), func(int64) error { f.m.history.kept()[0].Body = value; return nil }, func([]byte) error { return nil })
		require.ErrorIs(t, err, codec.ErrViewChanged)
	}
}

func TestLoadReadsInPiecesWhatRestoreReads(t *testing.T) {
	testsize.Large(t)
	f := newTables(t)
	for i := range 1500 {
		for _, large := range largeTables {
			large.add(f, tableName(i))
		}
	}
	f.do(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "key/1", Value: bytes.Repeat([]byte("large"), 100_000)}}})
	f.do(command.OpRestore, &command.Restore{Size: 1 << 30, Data: bytes.Repeat([]byte("piece"), blockBytes/2)})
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

func commonPrefix(a, b string) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

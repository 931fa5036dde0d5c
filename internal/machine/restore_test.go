package machine

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/test/kit/hostile"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func init() {
	// `op saves` makes a backup, `op founds` begins another cluster, and `op restores` brings the
	// backup in: whole, or the piece that `piece=2/3` names; damaged changes a byte of it.
	acts["saves"] = func(s *script, _ string, a args) { // with `delays`, the backup keeps the lock delays
		var to Destination
		if a.has("delays") {
			to.Version = s.m.Version()
		}
		m, err := decoded(s.m.Encode(), nil)
		require.NoError(s.t, err)
		b, err := m.IntoBackup(to)
		require.NoError(s.t, err)
		s.saved = b
	}
	acts["founds"] = func(s *script, _ string, _ args) {
		fresh := newScript(s.t)
		s.m, s.twin, s.index, s.log, s.clock = fresh.m, fresh.twin, 0, nil, 0
		s.sessions, s.names, s.seqs, s.sent = fresh.sessions, fresh.names, fresh.seqs, fresh.sent
	}
	verbs["restores"] = func(s *script, a args) (command.Op, command.Message) {
		b := s.saved
		c := &command.Restore{Sum: mixBytes(0, b), Size: uint64(len(b))}
		piece, of, _ := strings.Cut(a.option("piece", "1/1"), "/")
		i, n := int(a.number(piece)), int(a.number(of))
		c.At, c.Data = uint64(len(b)*(i-1)/n), b[len(b)*(i-1)/n:len(b)*i/n]
		if a.has("damaged") {
			c.Data = table.Clone(c.Data)
			c.Data[len(c.Data)/2] ^= 1
		}
		return command.OpRestore, c
	}
	answers[command.OpRestore] = func(_ *script, r command.Result) string { return string(r.Body) }
	eventNames[command.EventRestored] = "restored"
}

func TestABackupComesInPiecesThatMakeTheWhole(t *testing.T) {
	backup := make([]byte, 3*pieceBytes+7)
	var got []byte
	for p := range Pieces(backup) {
		require.Equal(t, uint64(len(got)), p.At)
		require.Equal(t, uint64(len(backup)), p.Size)
		require.LessOrEqual(t, len(command.Encode(p)), pieceBytes+64)
		got = append(got, p.Data...)
	}
	require.Equal(t, backup, got)
}

// bring restores a backup into a machine and returns the answer to its last piece.
func (b *rig) bring(backup []byte) (r command.Result) {
	for p := range Pieces(backup) {
		b.seq++
		r, _ = b.do(command.Cmd{Session: b.ids[0], Seq: b.seq, Floor: b.seq, Op: command.OpRestore}, p)
	}
	return r
}

func TestARestoreLeavesTheVotersOfItsClusterAlone(t *testing.T) {
	old, b := newRig(t, 1), newRig(t, 1)
	old.m.Found([]command.Seat{{ID: 1, Name: "old"}})
	b.m.Found([]command.Seat{{ID: 7, Name: "a"}, {ID: 8, Name: "b"}})
	b.m.seats.removed = []uint64{9}
	backup, err := Backup(old.m.Encode())
	require.NoError(t, err)
	seats := b.m.Seats()
	require.Equal(t, command.OK, b.bring(backup).Code)
	require.Equal(t, seats, b.m.Seats())
	require.True(t, b.m.Removed(9))
}

// Protocol 6: neither of two clusters that were made of one backup knows of the other. What
// keeps them apart is the hour.
func TestTwoClustersOfOneBackupGiveDifferentTokens(t *testing.T) {
	backup, err := Backup(newRig(t, 1).m.Encode())
	require.NoError(t, err)
	last := command.Token(0)
	for hour := range int64(5) {
		b := newRig(t, 1)
		b.wall = (table.FirstHour + 3600*(1000+hour)) * second
		require.Equal(t, command.OK, b.bring(backup).Code)
		b.seq++
		next := b.acquire(0, b.seq, "x").Token
		require.Equal(t, command.Token((1000+uint64(hour))<<command.CounterBits|1), next)
		require.Greater(t, next, last)
		last = next
		require.Equal(t, command.OK, b.bring(backup).Code)
		require.Equal(t, 1001+uint64(hour), b.m.Incarnation, "twice in an hour")
		b.m.Incarnation = table.MaxIncarnation
		before := b.m.keys
		require.Equal(t, table.Full(command.NoBound, "incarnations", table.MaxIncarnation), b.bring(backup))
		require.Equal(t, before, b.m.keys)
	}
}

// scripted returns the states that the scripts end in.
func scripted(tb testing.TB) (states [][]byte) {
	for _, log := range recordedLogs(tb) {
		m := New()
		k := codec.Reader(log, 0)
		for term := uint64(1); k.Remaining() > 0; {
			var chunk []byte
			k.Bytes(&chunk)
			entry, _ := fuzzedEntry(m, chunk, &term)
			_, err := m.Apply(m.applied+1, term, entry)
			require.NoError(tb, err)
		}
		states = append(states, m.Encode())
	}
	return states
}

func TestEveryStateTakesTheBackupOfEveryOther(t *testing.T) {
	testsize.Large(t)
	all := scripted(t)
	for _, from := range all {
		backup, err := Backup(from)
		require.NoError(t, err)
		again, err := Backup(backup)
		require.NoError(t, err)
		require.Equal(t, backup, again, "it has nothing more to lose")
		for _, into := range all {
			b := rig{load: newLoad(t)}
			require.NoError(t, b.m.Restore(into))
			b.m.migrate(backup[0], b.m.clock, b.m.wall) // a backup above the cluster's version is refused
			b.index, b.clock = b.m.applied, b.m.clock
			b.m.bound(&apply{}, &command.Bounds{Sessions: 1000, AllAnswers: 1 << 30, Outstanding: 1000, Answers: 1 << 20, Backup: 1 << 30, Memory: 1 << 30})
			b.add(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: 1 << 60, Node: "operator"})
			b.ids = []command.SessionID{command.SessionID(b.apply(b.entry()).Answers[0].Result.N)}
			require.Equal(t, command.OK, b.bring(backup).Code)
			copied := New()
			require.NoError(t, copied.Restore(b.m.Encode()))
			require.Equal(t, b.m.Digest(), copied.Digest())
			// The backup brings its own cleanup batch, which a script may have made too small for one entry.
			b.m.bound(&apply{}, &command.Bounds{Slice: defaultBounds.Slice})
			before := b.m.Applied()
			b.clock += 1 << 50 // all that hung on sessions and on time comes to its end
			b.do(command.Cmd{Op: command.OpExpire}, &command.Expire{Limit: 1000})
			b.do(command.Cmd{Op: command.OpTick}, &command.Suspend{})
			require.Len(t, b.m.sessions.byID, 1)
			require.Equal(t, before+2, b.m.Applied())
		}
	}
}

// FuzzBackup makes backups of arbitrary bytes: an error, or a backup that every cluster takes
// without a panic, and whose machine goes on.
func FuzzBackup(f *testing.F) {
	testsize.Medium(f)
	l := newLoad(f)
	hold(l, 5)
	f.Add(l.m.Encode())
	for _, state := range scripted(f) {
		f.Add(state)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var backup []byte
		var err error
		hostile.Bounded(t, len(b), func() { backup, err = Backup(b) })
		if err != nil {
			return
		}
		r := rig{load: newLoad(t)}
		r.ids = r.open(2)
		r.bring(backup)
		r.do(command.Cmd{Session: r.ids[0], Seq: r.seq + 1, Op: command.OpTxn}, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k"}, {Kind: command.KeyAppend, Key: "d/"}}})
		copied := New()
		require.NoError(t, copied.Restore(r.m.Encode()))
		require.Equal(t, r.m.Digest(), copied.Digest())
	})
}

func (b *rig) as(who int, seq uint64, op command.Op, body command.Message) (command.Result, []command.Event) {
	return b.do(command.Cmd{Session: b.ids[who], Seq: seq, Op: op}, body)
}

// A task that was ready in the backup runs now. Its worker may believe so until its lease is
// over, and nobody else starts it before. What the queue was told since the backup stays.
func TestARestoreStartsNothingBesideAWorkerOfBefore(t *testing.T) {
	b := newRig(t, 3)
	b.as(1, 1, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{OrderKey: "o"}}})
	backup, err := Backup(b.m.Encode())
	require.NoError(t, err)
	b.as(1, 2, command.OpQueue, &command.QueueSettings{Queue: "q", MaxRunning: 7})
	_, given := b.as(1, 3, command.OpWant, &command.Want{Queue: "q", N: 1})
	require.Len(t, given, 1)
	require.Equal(t, command.OK, b.bring(backup).Code)
	require.EqualValues(t, 7, statsOf(t, b.m, "q").Settings.MaxRunning)
	until := b.m.sessions.open(b.ids[1]).Deadline

	r, _ := b.do(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: 1 << 50, Node: "other", Boot: 5, Nonce: 77})
	b.ids = append(b.ids, command.SessionID(r.N))
	_, given = b.as(3, 1, command.OpWant, &command.Want{Queue: "q", N: 1})
	require.Empty(t, given)
	b.clock = until - 2_000_000 // each entry takes a millisecond
	_, given = b.do(command.Cmd{Op: command.OpKeepAlive}, &command.KeepAlive{Sessions: b.ids[3:]})
	require.Empty(t, given)
	b.clock = until
	_, given = b.do(command.Cmd{Op: command.OpTick}, &command.Suspend{})
	require.Len(t, given, 1)
	require.Equal(t, command.EventAssigned, given[0].Kind)
}

// What a backup says of ids that come later would be true of other tasks by then.
func TestABackupWithIdsOfTheFutureIsRefused(t *testing.T) {
	for name, harm := range map[string]func(*Machine){
		"a unique key of a task to come": func(m *Machine) {
			m.IDs--
		},
		"ids that reach into the next incarnation": func(m *Machine) { m.IDs = 1 << command.CounterBits },
	} {
		b := newRig(t, 1)
		b.as(0, 1, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Unique: "u", Window: 1 << 40}}})
		b.as(0, 2, command.OpWant, &command.Want{Queue: "q", N: 1})
		x := listTasks(t, b.m)[0]
		b.as(0, 3, command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: x.ID, Claim: x.Claim, How: command.EndDone}}})
		b.as(0, 4, command.OpSweep, &command.Sweep{Queue: "q", Purge: true, Filter: command.TaskFilter{States: 1 << command.StateDone}})
		require.Empty(t, listTasks(t, b.m), "only its unique key is left")
		harm(b.m)
		_, err := Backup(b.m.Encode())
		require.Error(t, err, name)
	}
}

package machine

import (
	"cmp"
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// load feeds a machine entries of many commands, as the leader packs them.
type load struct {
	tb    testing.TB
	m     *Machine
	index uint64
	clock uint64
	wall  int64 // 0: as the clock
	cmds  [][]byte
}

func newLoad(tb testing.TB) *load { return &load{tb: tb, m: New()} }

func (l *load) add(c command.Cmd, body command.Message) {
	c.Body = command.Encode(body)
	l.cmds = append(l.cmds, command.Encode(&c))
}

func (l *load) entry() []byte {
	l.clock += 1_000_000
	e := command.AppendEntry(nil, command.Stamp{Clock: l.clock, Wall: cmp.Or(l.wall, int64(l.clock))}, l.cmds)
	l.cmds = nil
	return e
}

func (l *load) apply(entry []byte) command.Outcome {
	l.index++
	out, err := l.m.Apply(l.index, 1, entry)
	require.NoError(l.tb, err)
	return out
}

func (l *load) open(n int) (ids []command.SessionID) {
	for i := range n {
		l.add(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: 1 << 40, Node: fmt.Sprintf("node-%d", i)})
	}
	for _, a := range l.apply(l.entry()).Answers {
		ids = append(ids, command.SessionID(a.Result.N))
	}
	return ids
}

// renew has sessions renewed by the next entry if that begins a second, as their owners would.
func (l *load) renew(ids []command.SessionID) {
	if l.index%1000 == 0 {
		l.add(command.Cmd{Op: command.OpKeepAlive}, &command.KeepAlive{Sessions: ids})
	}
}

// BenchmarkApplyLock is one lock command: 64 callers, each on its own name, take
// turns to acquire and release; an entry has 64 commands.
func BenchmarkApplyLock(b *testing.B) {
	l := newLoad(b)
	ids := l.open(3)
	const callers, rounds = 64, 256
	var entries [][]byte
	seq := make([]uint64, 3)
	for r := range rounds {
		for i := range callers {
			who := i % 3
			seq[who]++
			l.add(command.Cmd{Session: ids[who], Seq: seq[who], Floor: max(seq[who], 64) - 63, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceLock, Name: fmt.Sprintf("invoice/%06d", i)})
		}
		entries = append(entries, l.entry())
		for i := range callers {
			who := i % 3
			acquired := uint64(r*2*(callers/3+b2u(who < callers%3)) + i/3 + 1)
			seq[who]++
			l.add(command.Cmd{Session: ids[who], Seq: seq[who], Floor: max(seq[who], 64) - 63, Op: command.OpRelease},
				&command.Release{Space: command.SpaceLock, Name: fmt.Sprintf("invoice/%06d", i), Target: acquired, Token: command.Token(r + 1)})
		}
		entries = append(entries, l.entry())
	}
	start := l.m.Encode()
	n, done := 0, 0
	b.ReportAllocs()
	for b.Loop() {
		if n == len(entries) {
			b.StopTimer()
			l.m = New()
			require.NoError(b, l.m.Restore(start))
			l.index, n = 1, 0
			b.StartTimer()
		}
		out := l.apply(entries[n])
		for i := range out.Answers {
			if out.Answers[i].Result.Code != command.OK {
				b.Fatalf("entry %d: %+v", n, out.Answers[i])
			}
		}
		n++
		done += callers
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(done), "ns/command")
}

func b2u(b bool) int {
	if b {
		return 1
	}
	return 0
}

// BenchmarkApplyHandOver is one release that hands over to the next of 32 in line,
// and that one's Acquire at the end of it.
func BenchmarkApplyHandOver(b *testing.B) {
	l := newLoad(b)
	const line = 32
	ids := l.open(line)
	for _, id := range ids {
		l.add(command.Cmd{Session: id, Seq: 1, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceLock, Name: "x"})
	}
	l.apply(l.entry())
	held, token := uint64(1), command.Token(1)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		who := ids[i%line]
		l.add(command.Cmd{Session: who, Seq: held + 1, Floor: held + 1, Op: command.OpRelease}, &command.Release{Space: command.SpaceLock, Name: "x", Target: held, Token: token})
		l.add(command.Cmd{Session: who, Seq: held + 2, Floor: held + 2, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceLock, Name: "x"})
		out := l.apply(l.entry())
		if len(out.Events) != 1 || out.Answers[1].Result.Code != command.Queued {
			b.Fatalf("%+v", out)
		}
		token++
		if i%line == line-1 {
			held += 2
		}
	}
}

// BenchmarkApplyKeepAlive renews 10 000 sessions in 20 commands of 500.
func BenchmarkApplyKeepAlive(b *testing.B) {
	l := newLoad(b)
	const sessions = 10_000
	ids := l.open(sessions)
	b.ReportAllocs()
	for b.Loop() {
		b.StopTimer()
		for i := 0; i < sessions; i += 500 {
			l.add(command.Cmd{Op: command.OpKeepAlive}, &command.KeepAlive{Sessions: ids[i : i+500]})
		}
		entry := l.entry()
		b.StartTimer()
		l.apply(entry)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/sessions, "ns/session")
}

// BenchmarkSnapshot encodes 100 000 held locks.
func BenchmarkSnapshot(b *testing.B) {
	l := newLoad(b)
	hold(l, 100_000)
	b.ReportAllocs()
	for b.Loop() {
		b.ReportMetric(float64(len(l.m.Encode())), "bytes")
	}
}

func hold(l *load, n uint64) {
	ids := l.open(3)
	for seq := uint64(1); seq <= n; seq++ {
		l.add(command.Cmd{Session: ids[seq%3], Seq: seq, Floor: seq, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceLock, Name: fmt.Sprintf("invoice/%08d", seq)})
		if seq%500 == 0 || seq == n {
			l.apply(l.entry())
		}
	}
}

func TestHeldLocksAreSmall(t *testing.T) {
	testsize.Large(t)
	const n = 100_000
	measure := func() uint64 {
		runtime.GC()
		var s runtime.MemStats
		runtime.ReadMemStats(&s)
		return s.HeapAlloc
	}
	before := measure()
	l := newLoad(t)
	hold(l, n)
	used := measure() - before
	t.Logf("100 000 held locks with names of 16 bytes: %.1f MiB", float64(used)/(1<<20))
	require.Less(t, used, uint64(80<<20)/3, "80 MiB on three nodes")
	runtime.KeepAlive(l)
}

// BenchmarkBackup has 100 000 keys of 1 KiB. Nothing is applied while a state is encoded, nor
// while the last piece of a backup is taken over.
func BenchmarkBackup(b *testing.B) {
	l := newLoad(b)
	id := l.open(1)[0]
	for i := range 1000 {
		var ops []command.KeyOp
		for j := range 100 {
			ops = append(ops, command.KeyOp{Kind: command.KeyPut, Key: fmt.Sprintf("key/%06d", 100*i+j), Value: make([]byte, 1<<10)})
		}
		l.add(command.Cmd{Session: id, Seq: uint64(i) + 1, Floor: uint64(i) + 1, Op: command.OpTxn}, &command.Txn{Ops: ops})
		l.apply(l.entry())
	}
	state := l.m.Encode()
	backup, err := Backup(state)
	require.NoError(b, err)
	for name, do := range map[string]func(){
		"encode":  func() { l.m.Encode() },
		"prepare": func() { _, err = Backup(state) },
		"take over": func() {
			t := arrival{size: uint64(len(backup)), sum: mixBytes(0, backup)}
			t.add(backup)
			var old *Machine
			if old, err = t.open(&codec.ClockShift{Now: 1}, l.m.ClusterVersion); err == nil {
				old.keys.byName.Renumber(func(r command.Rev) command.Rev { return inIncarnation(1, r) })
			}
		},
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(state)))
			for b.Loop() {
				do()
			}
			require.NoError(b, err)
		})
	}
}

package machine

import (
	"fmt"
	"testing"

	"github.com/clatter-go/clatter/internal/command"
)

// BenchmarkPutBesideABound replaces a value in a store that has room, and in one that is
// full, where each operation is looked up before anything is done.
func BenchmarkPutBesideABound(b *testing.B) {
	for name, most := range map[string]uint64{"roomy": 1 << 20, "full": 10_000} {
		b.Run(name, func(b *testing.B) {
			l := newLoad(b)
			id := l.open(1)[0]
			seq := uint64(0)
			put := func() command.Result {
				seq++
				ops := []command.KeyOp{{Kind: command.KeyPut, Key: fmt.Sprintf("key/%06d", seq%10_000), Value: make([]byte, 64)}}
				l.add(command.Cmd{Session: id, Seq: seq, Floor: seq, Op: command.OpTxn}, &command.Txn{Ops: ops})
				return l.apply(l.entry()).Answers[0].Result
			}
			for range 10_000 {
				put()
			}
			l.m.keys.limit.Keys = most
			b.ReportAllocs()
			for b.Loop() {
				if r := put(); r.Code != command.OK {
					b.Fatal(r.Code)
				}
			}
		})
	}
}

// BenchmarkLongestLine asks for the place of the last in line, and lets a candidate with
// the highest score in before all others: what walks a line costs most at its bound.
func BenchmarkLongestLine(b *testing.B) {
	for _, waiting := range []uint64{10, 10_000} {
		b.Run(fmt.Sprint(waiting), func(b *testing.B) {
			l := newLoad(b)
			l.m.sessions.limit.Outstanding = 1 << 20
			id := l.open(1)[0]
			for seq := uint64(1); seq <= waiting; seq++ { // the first one leads
				l.add(command.Cmd{Session: id, Seq: seq, Floor: seq, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceElection, Name: "boss"})
			}
			l.apply(l.entry())
			seq := waiting
			q := &command.Query{Kind: command.QueryWait, Session: id, Seq: waiting, Space: command.SpaceElection, Name: "boss"}
			for b.Loop() {
				seq += 2
				l.add(command.Cmd{Session: id, Seq: seq, Floor: seq, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceElection, Name: "boss", Score: 1})
				l.add(command.Cmd{Session: id, Seq: seq + 1, Floor: seq, Op: command.OpCancelWait}, &command.CancelWait{Space: command.SpaceElection, Name: "boss", Target: seq})
				out := l.apply(l.entry())
				if out.Answers[0].Result.N != 1 || l.m.Query(q).N != waiting-1 {
					b.Fatal(out.Answers[0].Result)
				}
			}
		})
	}
}

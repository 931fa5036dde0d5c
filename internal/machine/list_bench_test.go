package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// crowd is a state of 100 000 held locks, 300 of which are waited for, 10 000 idle ones,
// and 200 elections of five candidates each.
func crowd(tb testing.TB) *load {
	l := newLoad(tb)
	hold(l, 100_000)
	s, seq := l.open(4)[3], uint64(0)
	send := func(op command.Op, body command.Message) {
		seq++
		l.add(command.Cmd{Session: s, Seq: seq, Floor: seq, Op: op}, body)
	}
	for i := range 10_000 {
		send(command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: fmt.Sprintf("idle/%08d", i)})
		send(command.OpRelease, &command.Release{Space: command.SpaceLock, Name: fmt.Sprintf("idle/%08d", i), Target: seq, Token: 1})
	}
	for i := range 3_000 {
		send(command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: fmt.Sprintf("invoice/%08d", 1+i%300)})
	}
	for i := range 1_000 {
		send(command.OpAcquire, &command.Acquire{Space: command.SpaceElection, Name: fmt.Sprintf("leader/%03d", i%200)})
	}
	l.apply(l.entry())
	require.NoError(tb, l.m.Check())
	return l
}

// BenchmarkList is how long nothing can be applied for a page of 1000 names, and for a
// summary, in a large state.
func BenchmarkList(b *testing.B) {
	l := crowd(b)
	for name, q := range map[string]*command.Query{
		"page":    {Kind: command.QueryLocks, Space: command.SpaceLock, After: "invoice/00050000"},
		"summary": {Kind: command.QuerySummary},
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if r := l.m.Query(q); r.Code != command.OK {
					b.Fatal(r.Code)
				}
			}
		})
	}
}

package workqueue

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/hostile"
)

func samples() []message {
	return []message{
		&stealRequest{queue: "q", era: 2, ask: 7, ack: 1 << 40, want: 256},
		&stealAnswer{start: 1 << 63, seq: 3, left: 12, tasks: []parcel{
			{number: 1, claim: 2, attempt: 3, failed: 1, own: allowance{3, time.Minute}, submitted: 1 << 60, left: time.Second, payload: []byte("payload")},
			{number: 2, claim: 3, attempt: 1, checkpoint: []byte("check")},
		}},
		&report{queue: "q", start: 9, ends: []ended{
			{number: 1, claim: 2, verdict: verdict{end: done, result: []byte("result")}},
			{number: 3, claim: 4, verdict: verdict{end: retry, delay: time.Hour, err: "why", checkpoint: []byte("check")}},
		}},
		&feed{queue: "q", origin: "node"},
		&recall{queue: "q", start: 9, claims: []uint64{1, 1 << 40}},
		&feedAnswer{full: true},
		&rowRequest{queue: "q"},
		&rowAnswer{by: []NodeLoad{{Node: "a", Running: 1, Taken: 1 << 40}, {Node: "b"}}},
		&waitRequest{queue: "q", start: 1, number: 2},
		&waitAnswer{finished: true, Result: Result{State: "done", Value: []byte("v"), Attempts: 2, Node: "n"}},
		&borrowRequest{queue: "q", loan: 1 << 63, session: 7, want: 12},
		&borrowAnswer{term: time.Second, left: 3, transferred: 1, tasks: []byte("tasks")},
		&renewRequest{queue: "q", loan: 5, revoked: 2},
		&renewAnswer{term: time.Minute, over: true, recalled: true, revoked: []uint64{1, 1 << 50}},
		&repayment{queue: "q", loan: 5, ends: []byte("ends")},
		&rumour{hints: []hint{{1 << 31, 1000}, {2, 1}}},
	}
}

func empty(m message) message { return reflect.New(reflect.TypeOf(m).Elem()).Interface().(message) }

func TestMessagesComeOutAsTheyWentIn(t *testing.T) {
	for _, m := range samples() {
		raw := pack(m)
		got := empty(m)
		require.NoError(t, unpack(raw, got))
		require.Equal(t, raw, pack(got))
		for n := range raw {
			require.Error(t, unpack(raw[:n], empty(m)), "%T cut to %d bytes", m, n)
		}
		require.Error(t, unpack(append(raw, 0), empty(m)))
	}
}

func FuzzMessages(f *testing.F) {
	for i, m := range samples() {
		f.Add(uint8(i), pack(m))
	}
	f.Fuzz(func(t *testing.T, kind uint8, raw []byte) {
		sample := samples()[int(kind)%len(samples())]
		m := empty(sample)
		var err error
		hostile.Bounded(t, len(raw), func() {
			m = empty(sample)
			err = unpack(raw, m)
		})
		if err != nil {
			return
		}
		again := empty(m)
		require.NoError(t, unpack(pack(m), again))
		require.True(t, bytes.Equal(pack(m), pack(again)))
	})
}

// Where an int has 32 bits it would be negative, and so would be a length or a place in a list.
func TestACountOfAPeerFitsEveryInt(t *testing.T) {
	s := scribe{}
	s.str(new("q"))
	s.num(new(uint64(1)))
	s.num(new(uint64(1 << 31)))
	require.ErrorIs(t, unpack(s.b, &renewRequest{}), errMalformed)
}

func TestCarriesAreAppendedToAStealAnswerOnlyIfThereAreAny(t *testing.T) {
	m := &stealAnswer{tasks: []parcel{{number: 1}, {number: 2}}}
	plain := pack(m)
	require.Len(t, plain, 4+2*10, "the format of cluster version 1")

	m.tasks[1].carry = "trace"
	var got stealAnswer
	require.NoError(t, unpack(pack(m), &got))
	require.Equal(t, []string{"", "trace"}, []string{got.tasks[0].carry, got.tasks[1].carry})

	require.ErrorIs(t, unpack(append(plain, 0, 0), &got), errMalformed)
}

func BenchmarkStealAnswer(b *testing.B) {
	m := stealAnswer{start: 1 << 60, seq: 100, left: 1000}
	for i := range uint64(256) {
		m.tasks = append(m.tasks, parcel{number: 1e6 + i, claim: 1e6 + i, attempt: 1, submitted: uint64(time.Now().UnixNano()), payload: make([]byte, 64)})
	}
	b.ReportAllocs()
	for b.Loop() {
		var got stealAnswer
		require.NoError(b, unpack(pack(&m), &got))
	}
}

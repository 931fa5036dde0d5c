package peermsg

import (
	"bytes"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/hostile"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

func samples() []Message {
	return []Message{
		&StealRequest{Queue: "q", Epoch: 2, Seq: 7, Ack: 1 << 40, Want: 256},
		&StealResponse{Instance: 1 << 63, Seq: 3, Left: 12, Tasks: []Task{
			{Number: 1, Claim: 2, Attempt: 3, Failed: 1, Limits: executor.Limits{Attempts: 3, Timeout: time.Minute}, Submitted: 1 << 60, Left: time.Second, Payload: []byte("payload")},
			{Number: 2, Claim: 3, Attempt: 1, Checkpoint: []byte("check")},
		}},
		&Report{Queue: "q", Instance: 9, Ends: []AttemptEnd{
			{Number: 1, Claim: 2, Outcome: executor.Outcome{End: executor.Done, Result: []byte("result")}},
			{Number: 3, Claim: 4, Outcome: executor.Outcome{End: executor.Retry, Delay: time.Hour, Err: "why", Checkpoint: []byte("check")}},
		}},
		&Notify{Queue: "q", Origin: "node"},
		&Cancel{Queue: "q", Instance: 9, Claims: []uint64{1, 1 << 40}},
		&NotifyResponse{Full: true},
		&StealsRequest{Queue: "q"},
		&StealsResponse{By: []queuetype.NodeLoad{{Node: "a", Running: 1, Taken: min(1<<40, math.MaxInt)}, {Node: "b"}}},
		&PollRequest{Queue: "q", Instance: 1, Numbers: []uint64{2, 3}},
		&PollResponse{Examined: 2, Ended: []PolledTask{{3, WaitResponse{Finished: true, Result: queuetype.Result{State: "done", Value: []byte("v")}}}}},
		&WaitRequest{Queue: "q", Instance: 1, Number: 2},
		&WaitResponse{Finished: true, Result: queuetype.Result{State: "done", Value: []byte("v"), Attempts: 2, Node: "n"}},
		&BorrowRequest{Queue: "q", Loan: 1 << 63, Session: 7, Want: 12},
		&BorrowResponse{Term: time.Second, Left: 3, Transferred: 1, Tasks: []byte("tasks")},
		&RenewRequest{Queue: "q", Loan: 5, Revoked: 2},
		&RenewResponse{Term: time.Minute, Over: true, Recalled: true, Revoked: []uint64{1, 1 << 50}},
		&RepayRequest{Queue: "q", Loan: 5, Ends: []byte("ends")},
		&Gossip{Hints: []Hint{{1 << 31, 1000}, {2, 1}}},
	}
}

func empty(m Message) Message { return reflect.New(reflect.TypeOf(m).Elem()).Interface().(Message) }

func TestMessagesComeOutAsTheyWentIn(t *testing.T) {
	for _, m := range samples() {
		raw := Encode(m)
		got := empty(m)
		require.NoError(t, Decode(raw, got))
		require.Equal(t, raw, Encode(got))
		for n := range raw {
			require.Error(t, Decode(raw[:n], empty(m)), "%T cut to %d bytes", m, n)
		}
		require.Error(t, Decode(append(raw, 0), empty(m)))
	}
}

func FuzzMessages(f *testing.F) {
	for i, m := range samples() {
		f.Add(uint8(i), Encode(m))
	}
	f.Fuzz(func(t *testing.T, kind uint8, raw []byte) {
		sample := samples()[int(kind)%len(samples())]
		m := empty(sample)
		var err error
		hostile.Bounded(t, len(raw), func() {
			m = empty(sample)
			err = Decode(raw, m)
		})
		if err != nil {
			return
		}
		again := empty(m)
		require.NoError(t, Decode(Encode(m), again))
		require.True(t, bytes.Equal(Encode(m), Encode(again)))
	})
}

// Where an int has 32 bits it would be negative, and so would be a length or a place in a list.
func TestACountOfAPeerFitsEveryInt(t *testing.T) {
	s := scribe{}
	s.str(new("q"))
	s.num(new(uint64(1)))
	s.num(new(uint64(1 << 31)))
	require.ErrorIs(t, Decode(s.b, &RenewRequest{}), errMalformed)
}

func TestCarriesAreAppendedToAStealAnswerOnlyIfThereAreAny(t *testing.T) {
	m := &StealResponse{Tasks: []Task{{Number: 1}, {Number: 2}}}
	plain := Encode(m)
	require.Len(t, plain, 4+2*10, "the format of cluster version 1")

	m.Tasks[1].Carry = "trace"
	var got StealResponse
	require.NoError(t, Decode(Encode(m), &got))
	require.Equal(t, []string{"", "trace"}, []string{got.Tasks[0].Carry, got.Tasks[1].Carry})

	require.ErrorIs(t, Decode(append(plain, 0, 0), &got), errMalformed)
}

func BenchmarkStealAnswer(b *testing.B) {
	m := StealResponse{Instance: 1 << 60, Seq: 100, Left: 1000}
	for i := range uint64(256) {
		m.Tasks = append(m.Tasks, Task{Number: 1e6 + i, Claim: 1e6 + i, Attempt: 1, Submitted: uint64(time.Now().UnixNano()), Payload: make([]byte, 64)})
	}
	b.ReportAllocs()
	for b.Loop() {
		var got StealResponse
		require.NoError(b, Decode(Encode(&m), &got))
	}
}

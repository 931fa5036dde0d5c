package machine

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

func init() {
	travelling = append(travelling, &RunNow{}, &TaskFailure{}, &TaskProgress{}, &TaskWait{}, &TaskDetails{})
	bodies[OpRunNow] = &RunNow{}
	verbs["runnow"] = func(_ *script, a args) (Op, Message) {
		return OpRunNow, &RunNow{Queue: a.word(0), ID: TaskID(a.number(a.word(1)))}
	}
	answers[OpRunNow] = func(s *script, r Result) string { return s.taskResult(r.Body) }
}

// crowd bends a command so that tasks of one queue compete for workers.
func (c *chance) crowd(body any) {
	switch b := body.(type) {
	case *OpenSession:
		b.Seal, b.Origin = nil, 0
	case *Declaration:
		b.Queue, b.Every, b.MaxRunning, b.MaxPerKey, b.Set = "a", 0, 0, c.Uint64N(3), SetMaxPerKey
	case *Want:
		b.Queue = "a"
	case *Submit:
		b.Queue = "a"
		for i := range b.Tasks {
			x := &b.Tasks[i]
			x.After, x.Deadline, x.Delay, x.Priority = nil, 0, x.Delay/8, x.Priority/3
			if c.IntN(4) > 0 {
				x.Needs, x.OrderKey, x.Unique, x.FairKey = nil, "", "", c.name()
			}
		}
	case *Finish:
		if len(b.Ends) > 0 && c.IntN(3) == 0 {
			b.Ends[0].How = EndRelease
		}
	}
}

// Random task commands at version 2 keep the invariants, and a snapshot loses no turn, declined
// reader or declaration.
func TestTenantsSurviveAnyCommandsAndSnapshots(t *testing.T) {
	ops := []Op{OpSubmit, OpSubmit, OpWant, OpWant, OpFinish, OpFinish, OpFinish, OpKeepAlive, OpKeepAlive, OpQueue, OpRunNow, OpCancelTask, OpSweep, OpOpenSession, OpExpire}
	var rounds, capped, declined int
	for seed := range uint64(4) {
		c := &chance{Rand: rand.New(rand.NewPCG(seed, 1)), t: t, m: New(), seqs: map[SessionID]uint64{}, done: map[Op]bool{}}
		c.m.migrate(version.Second, 0, 0)
		for step := range 200 {
			twin := New()
			require.NoError(t, twin.Restore(c.m.Encode()), "seed %d, step %d", seed, step)
			cmd := &Cmd{Session: c.session(), Op: ops[c.IntN(len(ops))]}
			body := reflect.New(reflect.TypeOf(bodies[cmd.Op]).Elem())
			c.fill(body.Elem(), "")
			c.fit(cmd, body.Interface())
			c.crowd(body.Interface())
			c.seqs[cmd.Session]++
			cmd.Seq, cmd.Floor, cmd.Body = c.seqs[cmd.Session], c.seqs[cmd.Session], Encode(body.Interface().(Message))
			c.clock += c.duration() / 16
			entry := AppendEntry(nil, Stamp{Clock: c.clock, Wall: int64(c.clock)}, [][]byte{Encode(cmd)})
			out, err := twin.Apply(twin.applied+1, 1, entry)
			require.NoError(t, err)
			require.Equal(t, c.apply(entry), out, "seed %d, step %d", seed, step)
			require.Equal(t, c.m.Digest(), twin.Digest(), "seed %d, step %d", seed, step)
			require.NoError(t, c.m.Check(), "seed %d, step %d", seed, step)
			for x := range c.m.tasks.byID.all() {
				if x.place == ready && x.keyCapped() {
					capped++
				}
				if x.place == ready && x.fairKey() != "" && len(x.queue.fair.tenants) > 1 {
					rounds++
				}
				declined += len(x.line().excluded)
			}
		}
	}
	require.Positive(t, min(rounds, capped, declined), "vacuous: %d, %d, %d", rounds, capped, declined)
}

func TestATenantWith100000TasksDelaysAnotherByOneTurn(t *testing.T) {
	m := New()
	m.migrate(version.Second, 0, 0)
	var id SessionID
	do := func(op Op, body Message) Outcome {
		cmd := Cmd{Session: id, Seq: m.applied, Floor: m.applied, Op: op, Body: Encode(body)}
		out, err := m.Apply(m.applied+1, 1, AppendEntry(nil, Stamp{}, [][]byte{Encode(&cmd)}))
		require.NoError(t, err)
		require.Equal(t, OK, out.Answers[0].Result.Code)
		return out
	}
	id = SessionID(do(OpOpenSession, &OpenSession{TTL: 100 * second, Node: "n"}).Answers[0].Result.N)
	many := make([]TaskSpec, 100_000)
	for i := range many {
		many[i] = TaskSpec{FairKey: "big", Payload: []byte("big")}
	}
	do(OpSubmit, &Submit{Queue: "q", Tasks: many})
	do(OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{{FairKey: "small", Payload: []byte("small")}}})
	var given Assignment
	require.NoError(t, Decode(do(OpWant, &Want{Queue: "q", N: 2}).Events[0].Body, &given))
	require.Equal(t, "small", string(given.Tasks[1].Payload))
}

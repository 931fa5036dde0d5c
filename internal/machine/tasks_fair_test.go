package machine

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

func init() {
	travelling = append(travelling, &command.RunNow{}, &command.TaskFailure{}, &command.TaskProgress{}, &command.TaskWait{}, &command.TaskDetails{})
	bodies[command.OpRunNow] = &command.RunNow{}
	verbs["runnow"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpRunNow, &command.RunNow{Queue: a.word(0), ID: command.TaskID(a.number(a.word(1)))}
	}
	answers[command.OpRunNow] = func(s *script, r command.Result) string { return s.taskResult(r.Body) }
}

// crowd bends a command so that tasks of one queue compete for workers.
func (c *chance) crowd(body any) {
	switch b := body.(type) {
	case *command.OpenSession:
		b.Seal, b.Origin = nil, 0
	case *command.Declaration:
		b.Queue, b.Every, b.MaxRunning, b.MaxPerKey, b.Set = "a", 0, 0, c.Uint64N(3), command.SetMaxPerKey
	case *command.Want:
		b.Queue = "a"
	case *command.Submit:
		b.Queue = "a"
		for i := range b.Tasks {
			x := &b.Tasks[i]
			x.After, x.Deadline, x.Delay, x.Priority = nil, 0, x.Delay/8, x.Priority/3
			if c.IntN(4) > 0 {
				x.Needs, x.OrderKey, x.Unique, x.FairKey = nil, "", "", c.name()
			}
		}
	case *command.Finish:
		if len(b.Ends) > 0 && c.IntN(3) == 0 {
			b.Ends[0].How = command.EndRelease
		}
	}
}

// Random task commands from version 2 on keep the invariants, and a snapshot loses no turn, declined
// reader or declaration.
func TestTenantsSurviveAnyCommandsAndSnapshots(t *testing.T) {
	testsize.Large(t)
	ops := []command.Op{command.OpSubmit, command.OpSubmit, command.OpWant, command.OpWant, command.OpFinish, command.OpFinish, command.OpFinish, command.OpKeepAlive, command.OpKeepAlive, command.OpQueue, command.OpRunNow, command.OpCancelTask, command.OpSweep, command.OpOpenSession, command.OpExpire}
	var rounds, capped, declined int
	for seed := range uint64(4) {
		c := &chance{Rand: rand.New(rand.NewPCG(seed, 1)), t: t, m: New(), seqs: map[command.SessionID]uint64{}, done: map[command.Op]bool{}}
		c.m.migrate(max(startVersion(seed), version.Second), 0, 0)
		for step := range 200 {
			twin := New()
			require.NoError(t, twin.Restore(c.m.Encode()), "seed %d, step %d", seed, step)
			cmd := &command.Cmd{Session: c.session(), Op: ops[c.IntN(len(ops))]}
			body := reflect.New(reflect.TypeOf(bodies[cmd.Op]).Elem())
			c.fill(body.Elem(), "")
			c.fit(cmd, body.Interface())
			c.crowd(body.Interface())
			c.seqs[cmd.Session]++
			cmd.Seq, cmd.Floor, cmd.Body = c.seqs[cmd.Session], c.seqs[cmd.Session], command.Encode(body.Interface().(command.Message))
			c.clock += c.duration() / 16
			entry := command.AppendEntry(nil, command.Stamp{Clock: c.clock, Wall: int64(c.clock)}, [][]byte{command.Encode(cmd)})
			out, err := twin.Apply(twin.applied+1, 1, entry)
			require.NoError(t, err)
			require.Equal(t, c.apply(entry), out, "seed %d, step %d", seed, step)
			require.Equal(t, c.m.Digest(), twin.Digest(), "seed %d, step %d", seed, step)
			require.NoError(t, c.m.Check(), "seed %d, step %d", seed, step)
			tenants := map[string]bool{}
			for _, x := range listTasks(t, c.m) {
				if x.Details.Wait.Reason == command.WaitKeyCap {
					capped++
				}
				if x.State == "ready" && x.Details.FairKey != "" {
					tenants[x.Details.FairKey] = true
				}
			}
			if len(tenants) > 1 {
				rounds++
			}
			declined += int(statsOf(t, c.m, "a").Undecodable)
		}
	}
	require.Positive(t, min(rounds, capped, declined), "vacuous: %d, %d, %d", rounds, capped, declined)
}

func TestATenantWith100000TasksDelaysAnotherByOneTurn(t *testing.T) {
	testsize.Large(t)
	m := New()
	m.migrate(version.Second, 0, 0)
	var id command.SessionID
	do := func(op command.Op, body command.Message) command.Outcome {
		cmd := command.Cmd{Session: id, Seq: m.applied, Floor: m.applied, Op: op, Body: command.Encode(body)}
		out, err := m.Apply(m.applied+1, 1, command.AppendEntry(nil, command.Stamp{}, [][]byte{command.Encode(&cmd)}))
		require.NoError(t, err)
		require.Equal(t, command.OK, out.Answers[0].Result.Code)
		return out
	}
	id = command.SessionID(do(command.OpOpenSession, &command.OpenSession{TTL: 100 * second, Node: "n"}).Answers[0].Result.N)
	many := make([]command.TaskSpec, 100_000)
	for i := range many {
		many[i] = command.TaskSpec{FairKey: "big", Payload: []byte("big")}
	}
	do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: many})
	do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{FairKey: "small", Payload: []byte("small")}}})
	var given command.Assignment
	require.NoError(t, command.Decode(do(command.OpWant, &command.Want{Queue: "q", N: 2}).Events[0].Body, &given))
	require.Equal(t, "small", string(given.Tasks[1].Payload))
}

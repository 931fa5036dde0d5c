package machine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// desk is one session that submits and works.
type desk struct {
	*load
	s   command.SessionID
	seq uint64
}

func newDesk(t *testing.T) *desk {
	d := &desk{load: newLoad(t)}
	d.s = d.open(1)[0]
	return d
}

func (d *desk) do(op command.Op, body command.Message) command.Outcome {
	d.seq++
	d.add(command.Cmd{Session: d.s, Seq: d.seq, Floor: d.seq, Op: op}, body)
	out := d.apply(d.entry())
	require.NoError(d.tb, d.m.Check())
	return out
}

func (d *desk) claims() (a command.Assignment) {
	require.NoError(d.tb, command.Decode(d.m.Query(&command.Query{Kind: command.QueryClaims, Session: d.s, Name: "q"}).Body, &a))
	return a
}

// What a worker is given at a time is as much as it asks for, up to the bound. It is told in
// messages that get through: a larger one would be lost whenever it was sent again.
func TestAWorkerIsGivenLargeTasksInSeveralMessages(t *testing.T) {
	testsize.Medium(t)
	d := newDesk(t)
	for range 20 {
		r := d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: make([]byte, 1<<20)}}}).Answers[0].Result
		require.Equal(t, command.OK, r.Code)
	}
	out := d.do(command.OpWant, &command.Want{Queue: "q", N: 100})
	told := uint64(0)
	for _, e := range out.Events {
		require.Less(t, len(e.Body), 3<<20+1<<19)
		require.Equal(t, told, e.Seq, "who counts misses none")
		told = e.N
	}
	require.EqualValues(t, 16, told)
	given := d.claims()
	require.Len(t, given.Tasks, 16)
	require.EqualValues(t, 84, given.Want)
	first := given.Tasks[0]
	d.do(command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: first.ID, Claim: first.Claim, How: command.EndDone}}})
	require.Len(t, d.claims().Tasks, 16, "an end makes room for the next")
}

// Checkpoints grow while the tasks run, and no bound holds a worker back that has them already.
func TestClaimsFitOneMessageWhateverTheirCheckpoints(t *testing.T) {
	d := newDesk(t)
	d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: make([]command.TaskSpec, 20)})
	d.do(command.OpWant, &command.Want{Queue: "q", N: 20})
	for _, g := range d.claims().Tasks {
		d.do(command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: g.ID, Claim: g.Claim, How: command.EndCheckpoint, Checkpoint: make([]byte, command.MaxCheckpoint)}}})
	}
	require.Len(t, d.claims().Tasks, 20)
	require.Less(t, len(d.m.Query(&command.Query{Kind: command.QueryClaims, Session: d.s, Name: "q"}).Body), 3<<20)
}

func TestAQueueHasBounds(t *testing.T) {
	long := strings.Repeat("k", 257)
	for name, c := range map[string]struct {
		spec command.TaskSpec
		ok   bool
	}{
		"largest payload": {command.TaskSpec{Payload: make([]byte, 1<<20)}, true},
		"larger payload":  {command.TaskSpec{Payload: make([]byte, 1<<20+1)}, false},
		"priority 9":      {command.TaskSpec{Priority: 9}, true},
		"priority 10":     {command.TaskSpec{Priority: 10}, false},
		"long order key":  {command.TaskSpec{OrderKey: long}, false},
		"long unique key": {command.TaskSpec{Unique: long}, false},
		"endless delay":   {command.TaskSpec{Delay: 1<<64 - 1, Deadline: 1<<64 - 1, Unique: "u", Window: 1<<64 - 1}, true},
	} {
		d := newDesk(t)
		good := command.TaskSpec{Payload: []byte("good")}
		r := d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{good, c.spec}}).Answers[0].Result
		require.Equal(t, c.ok, r.Code == command.OK, "%s: %s", name, r.Body)
		require.Equal(t, c.ok, len(listTasks(t, d.m)) == 2, name)
		require.Equal(t, c.ok, len(listTasks(t, d.m)) != 0, "%s: all or none", name)
	}
	d := newDesk(t)
	d.m.limit.Pending = 10
	require.Equal(t, command.OK, d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: make([]byte, 10)}}}).Answers[0].Result.Code)
	require.Equal(t, table.Full(command.NoBound, "bytes of unfinished tasks of the queue", 10), d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: make([]byte, 1)}}}).Answers[0].Result)
}

// What is finished is forgotten from its oldest on: by number, and by bytes.
func TestFinishedTasksAreBounded(t *testing.T) {
	for _, b := range []command.Bounds{{Finished: 3}, {Kept: 30}} {
		d := newDesk(t)
		d.m.bound(&apply{}, &b)
		d.do(command.OpWant, &command.Want{Queue: "q", N: 100})
		var ids []command.TaskID
		for i := range 5 {
			d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: []byte("p")}}})
			g := d.claims().Tasks[0]
			ids = append(ids, g.ID)
			d.do(command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: g.ID, Claim: g.Claim, How: command.EndDone, Result: fmt.Appendf(nil, "result %03d", i)}}})
		}
		for i, id := range ids {
			want := command.OK
			if i < 2 {
				want = command.NotFound
			}
			require.Equal(t, want, d.m.Query(&command.Query{Kind: command.QueryTask, N: uint64(id)}).Code, i)
		}
	}
}

func TestResultsAndCheckpointsAreBounded(t *testing.T) {
	d := newDesk(t)
	d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: []byte("p")}}})
	d.do(command.OpWant, &command.Want{Queue: "q", N: 1})
	g := d.claims().Tasks[0]
	for _, e := range []command.End{{Result: make([]byte, 1<<20+1)}, {Checkpoint: make([]byte, 256<<10+1)}} {
		e.ID, e.Claim, e.How = g.ID, g.Claim, command.EndRetry
		require.Equal(t, command.Invalid, d.do(command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{e}}).Answers[0].Result.Code)
		require.Equal(t, g, d.claims().Tasks[0])
	}
}

// A task that is to follow a dead one is dead at once. Its end must not forget what the next task of
// the same submit is to follow: the log would stop every replica that reads it.
func TestASubmitForgetsNothingThatItNames(t *testing.T) {
	d := newDesk(t)
	d.m.bound(&apply{}, &command.Bounds{Finished: 1})
	d.do(command.OpWant, &command.Want{Queue: "q", N: 1})
	d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: []byte("p")}}})
	g := d.claims().Tasks[0]
	d.do(command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: g.ID, Claim: g.Claim, How: command.EndDead}}})
	next := command.TaskSpec{After: []command.TaskID{g.ID}}
	r := d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{next, next, next}}).Answers[0].Result
	require.Equal(t, command.OK, r.Code)
	require.Equal(t, command.NotFound, d.m.Query(&command.Query{Kind: command.QueryTask, N: uint64(g.ID)}).Code)
	require.NoError(t, d.m.Check())
}

// Results are in the list as well. A page that has too many of them fits no message, and nobody would
// get beyond it.
func TestAPageOfFinishedTasksFitsOneMessage(t *testing.T) {
	d := newDesk(t)
	d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: make([]command.TaskSpec, 8)})
	d.do(command.OpWant, &command.Want{Queue: "q", N: 8})
	for _, g := range d.claims().Tasks {
		d.do(command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: g.ID, Claim: g.Claim, How: command.EndDone, Result: make([]byte, 1<<20)}}})
	}
	listed, q := 0, command.Query{Kind: command.QueryTasks, Name: "q", Filter: command.TaskFilter{States: 1 << command.StateDone}}
	for more := true; more; more = q.Seq != 0 {
		r := d.m.Query(&q)
		require.Less(t, len(r.Body), 3<<20)
		var page command.TaskList
		require.NoError(t, command.Decode(r.Body, &page))
		listed, q.Seq = listed+len(page.Tasks), uint64(page.Next)
	}
	require.Equal(t, 8, listed)
}

// Many tasks of one submit may ask for the same, which is one demand.
func TestADemandCountsOnce(t *testing.T) {
	d := newDesk(t)
	specs := make([]command.TaskSpec, maxDemands+1)
	for i := range specs {
		specs[i].Needs = []string{"gpu"}
	}
	require.Equal(t, command.OK, d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: specs}).Answers[0].Result.Code)
	for i := range specs {
		specs[i].Needs = []string{fmt.Sprint("node ", i)}
	}
	require.Equal(t, command.Full, d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: specs}).Answers[0].Result.Code)
	require.Equal(t, command.Full, d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: specs[1:]}).Answers[0].Result.Code)
	require.Equal(t, command.OK, d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: specs[2:]}).Answers[0].Result.Code)
}

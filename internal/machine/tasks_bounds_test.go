package machine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// desk is one session that submits and works.
type desk struct {
	*load
	s   SessionID
	seq uint64
}

func newDesk(t *testing.T) *desk {
	d := &desk{load: newLoad(t)}
	d.s = d.open(1)[0]
	return d
}

func (d *desk) do(op Op, body Message) Outcome {
	d.seq++
	d.add(Cmd{Session: d.s, Seq: d.seq, Floor: d.seq, Op: op}, body)
	out := d.apply(d.entry())
	require.NoError(d.tb, d.m.Check())
	return out
}

func (d *desk) claims() (a Assignment) {
	require.NoError(d.tb, Decode(d.m.Query(&Query{Kind: QueryClaims, Session: d.s, Name: "q"}).Body, &a))
	return a
}

// What a worker is given at a time is as much as it asks for, up to the bound. It is told in
// messages that get through: a larger one would be lost whenever it was sent again.
func TestAWorkerIsGivenLargeTasksInSeveralMessages(t *testing.T) {
	d := newDesk(t)
	for range 20 {
		r := d.do(OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{{Payload: make([]byte, 1<<20)}}}).Answers[0].Result
		require.Equal(t, OK, r.Code)
	}
	out := d.do(OpWant, &Want{Queue: "q", N: 100})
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
	d.do(OpFinish, &Finish{Queue: "q", Ends: []End{{ID: first.ID, Claim: first.Claim, How: EndDone}}})
	require.Len(t, d.claims().Tasks, 16, "an end makes room for the next")
}

// Checkpoints grow while the tasks run, and no bound holds a worker back that has them already.
func TestClaimsFitOneMessageWhateverTheirCheckpoints(t *testing.T) {
	d := newDesk(t)
	d.do(OpSubmit, &Submit{Queue: "q", Tasks: make([]TaskSpec, 20)})
	d.do(OpWant, &Want{Queue: "q", N: 20})
	for _, g := range d.claims().Tasks {
		d.do(OpFinish, &Finish{Queue: "q", Ends: []End{{ID: g.ID, Claim: g.Claim, How: EndCheckpoint, Checkpoint: make([]byte, maxCheckpoint)}}})
	}
	require.Len(t, d.claims().Tasks, 20)
	require.Less(t, len(d.m.Query(&Query{Kind: QueryClaims, Session: d.s, Name: "q"}).Body), 3<<20)
}

func TestAQueueHasBounds(t *testing.T) {
	long := strings.Repeat("k", 257)
	for name, c := range map[string]struct {
		spec TaskSpec
		ok   bool
	}{
		"largest payload": {TaskSpec{Payload: make([]byte, 1<<20)}, true},
		"larger payload":  {TaskSpec{Payload: make([]byte, 1<<20+1)}, false},
		"priority 9":      {TaskSpec{Priority: 9}, true},
		"priority 10":     {TaskSpec{Priority: 10}, false},
		"long order key":  {TaskSpec{OrderKey: long}, false},
		"long unique key": {TaskSpec{Unique: long}, false},
		"endless delay":   {TaskSpec{Delay: 1<<64 - 1, Deadline: 1<<64 - 1, Unique: "u", Window: 1<<64 - 1}, true},
	} {
		d := newDesk(t)
		good := TaskSpec{Payload: []byte("good")}
		r := d.do(OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{good, c.spec}}).Answers[0].Result
		require.Equal(t, c.ok, r.Code == OK, "%s: %s", name, r.Body)
		require.Equal(t, c.ok, d.m.tasks.byID.n == 2, name)
		require.Equal(t, c.ok, d.m.tasks.byID.n != 0, "%s: all or none", name)
	}
	d := newDesk(t)
	d.m.tasks.limit.Pending = 10
	require.Equal(t, OK, d.do(OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{{Payload: make([]byte, 10)}}}).Answers[0].Result.Code)
	require.Equal(t, full("bytes of unfinished tasks of the queue", 10), d.do(OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{{Payload: make([]byte, 1)}}}).Answers[0].Result)
}

// What is finished is forgotten from its oldest on: by number, and by bytes.
func TestFinishedTasksAreBounded(t *testing.T) {
	for _, b := range []Bounds{{Finished: 3}, {Kept: 30}} {
		d := newDesk(t)
		d.m.bound(&apply{}, &b)
		d.do(OpWant, &Want{Queue: "q", N: 100})
		var ids []TaskID
		for i := range 5 {
			d.do(OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{{Payload: []byte("p")}}})
			g := d.claims().Tasks[0]
			ids = append(ids, g.ID)
			d.do(OpFinish, &Finish{Queue: "q", Ends: []End{{ID: g.ID, Claim: g.Claim, How: EndDone, Result: fmt.Appendf(nil, "result %03d", i)}}})
		}
		for i, id := range ids {
			want := OK
			if i < 2 {
				want = NotFound
			}
			require.Equal(t, want, d.m.Query(&Query{Kind: QueryTask, N: uint64(id)}).Code, i)
		}
	}
}

func TestAnErrorTextIsCutAtARune(t *testing.T) {
	require.Equal(t, strings.Repeat("a", maxErr-1), cut(strings.Repeat("a", maxErr-1)+"ä"))
	require.Equal(t, "ä", cut("ä"))
}

func TestResultsAndCheckpointsAreBounded(t *testing.T) {
	d := newDesk(t)
	d.do(OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{{Payload: []byte("p")}}})
	d.do(OpWant, &Want{Queue: "q", N: 1})
	g := d.claims().Tasks[0]
	for _, e := range []End{{Result: make([]byte, 1<<20+1)}, {Checkpoint: make([]byte, 256<<10+1)}} {
		e.ID, e.Claim, e.How = g.ID, g.Claim, EndRetry
		require.Equal(t, Invalid, d.do(OpFinish, &Finish{Queue: "q", Ends: []End{e}}).Answers[0].Result.Code)
		require.Equal(t, g, d.claims().Tasks[0])
	}
}

// A task that is to follow a dead one is dead at once. Its end must not forget what the next task of
// the same submit is to follow: the log would stop every replica that reads it.
func TestASubmitForgetsNothingThatItNames(t *testing.T) {
	d := newDesk(t)
	d.m.bound(&apply{}, &Bounds{Finished: 1})
	d.do(OpWant, &Want{Queue: "q", N: 1})
	d.do(OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{{Payload: []byte("p")}}})
	g := d.claims().Tasks[0]
	d.do(OpFinish, &Finish{Queue: "q", Ends: []End{{ID: g.ID, Claim: g.Claim, How: EndDead}}})
	next := TaskSpec{After: []TaskID{g.ID}}
	r := d.do(OpSubmit, &Submit{Queue: "q", Tasks: []TaskSpec{next, next, next}}).Answers[0].Result
	require.Equal(t, OK, r.Code)
	require.Equal(t, NotFound, d.m.Query(&Query{Kind: QueryTask, N: uint64(g.ID)}).Code)
	require.NoError(t, d.m.Check())
}

// Results are in the list as well. A page that has too many of them fits no message, and nobody would
// get beyond it.
func TestAPageOfFinishedTasksFitsOneMessage(t *testing.T) {
	d := newDesk(t)
	d.do(OpSubmit, &Submit{Queue: "q", Tasks: make([]TaskSpec, 8)})
	d.do(OpWant, &Want{Queue: "q", N: 8})
	for _, g := range d.claims().Tasks {
		d.do(OpFinish, &Finish{Queue: "q", Ends: []End{{ID: g.ID, Claim: g.Claim, How: EndDone, Result: make([]byte, 1<<20)}}})
	}
	listed, q := 0, Query{Kind: QueryTasks, Name: "q", Filter: TaskFilter{States: 1 << done}}
	for more := true; more; more = q.Seq != 0 {
		r := d.m.Query(&q)
		require.Less(t, len(r.Body), 3<<20)
		var page TaskList
		require.NoError(t, Decode(r.Body, &page))
		listed, q.Seq = listed+len(page.Tasks), uint64(page.Next)
	}
	require.Equal(t, 8, listed)
}

// Many tasks of one submit may ask for the same, which is one demand.
func TestADemandCountsOnce(t *testing.T) {
	d := newDesk(t)
	specs := make([]TaskSpec, maxChoosy+1)
	for i := range specs {
		specs[i].Needs = []string{"gpu"}
	}
	require.Equal(t, OK, d.do(OpSubmit, &Submit{Queue: "q", Tasks: specs}).Answers[0].Result.Code)
	for i := range specs {
		specs[i].Needs = []string{fmt.Sprint("node ", i)}
	}
	require.Equal(t, Full, d.do(OpSubmit, &Submit{Queue: "q", Tasks: specs}).Answers[0].Result.Code)
	require.Equal(t, Full, d.do(OpSubmit, &Submit{Queue: "q", Tasks: specs[1:]}).Answers[0].Result.Code)
	require.Equal(t, OK, d.do(OpSubmit, &Submit{Queue: "q", Tasks: specs[2:]}).Answers[0].Result.Code)
}

package machine

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// BenchmarkApplyTasks is one task from submit to end: a batch of 100 in one command
// each for submit, assignment and end, by three workers in turn. ns/op divided by
// three is a step of a task.
func BenchmarkApplyTasks(b *testing.B) {
	const batch = 100
	l := newLoad(b)
	ids := l.open(3)
	spec := make([]command.TaskSpec, batch)
	for i := range spec {
		spec[i].Payload = make([]byte, 64)
	}
	submit := &command.Submit{Queue: "jobs", Tasks: spec}
	var seq uint64
	send := func(s command.SessionID, op command.Op, body command.Message) command.Outcome {
		seq++
		l.renew(ids)
		l.add(command.Cmd{Session: s, Seq: seq, Floor: seq, Op: op}, body)
		return l.apply(l.entry())
	}
	send(ids[0], command.OpQueue, &command.QueueSettings{Queue: "jobs", Retention: 1_000_000_000})
	b.ReportAllocs()
	for n := 0; b.Loop(); n++ {
		if n%batch != 0 {
			continue // an iteration is a task, done with its batch
		}
		s := ids[n/batch%3]
		send(s, command.OpSubmit, submit)
		out := send(s, command.OpWant, &command.Want{Queue: "jobs", N: batch})
		var given command.Assignment
		if err := command.Decode(out.Events[len(out.Events)-1].Body, &given); err != nil || len(given.Tasks) != batch {
			b.Fatal(len(given.Tasks), err)
		}
		done := &command.Finish{Queue: "jobs", Ends: make([]command.End, batch)}
		for i := range given.Tasks {
			done.Ends[i] = command.End{ID: given.Tasks[i].ID, Claim: given.Tasks[i].Claim, How: command.EndDone}
		}
		send(s, command.OpFinish, done)
	}
}

// BenchmarkApplySingleTasks is one task whose submit, assignment and end are
// commands of their own, 64 of them in an entry.
func BenchmarkApplySingleTasks(b *testing.B) {
	l := newLoad(b)
	ids := l.open(3)
	var seq uint64
	for _, s := range ids {
		seq++
		l.add(command.Cmd{Session: s, Seq: seq, Op: command.OpWant}, &command.Want{Queue: "jobs", N: 1 << 40})
	}
	seq++
	l.add(command.Cmd{Session: ids[0], Seq: seq, Op: command.OpQueue}, &command.QueueSettings{Queue: "jobs", Retention: 1_000_000_000})
	l.apply(l.entry())
	submit := &command.Submit{Queue: "jobs", Tasks: []command.TaskSpec{{Payload: make([]byte, 64)}}}
	b.ReportAllocs()
	for n := 0; b.Loop(); n++ {
		if n%64 != 0 {
			continue
		}
		l.renew(ids)
		for range 64 {
			seq++
			l.add(command.Cmd{Session: ids[0], Seq: seq, Floor: seq, Op: command.OpSubmit}, submit)
		}
		out := l.apply(l.entry())
		for i := range out.Events {
			e := &out.Events[i]
			var given command.Assignment
			if err := command.Decode(e.Body, &given); err != nil || e.Kind != command.EventAssigned {
				b.Fatal(e.Kind, err)
			}
			seq++
			l.add(command.Cmd{Session: e.Session, Seq: seq, Floor: seq, Op: command.OpFinish}, &command.Finish{Queue: "jobs", Ends: []command.End{{ID: given.Tasks[0].ID, Claim: given.Tasks[0].Claim, How: command.EndDone}}})
		}
		l.apply(l.entry())
	}
}

// BenchmarkReadyTasks holds a million ready tasks of 100 bytes payload and reports what one takes,
// its payload included, how long a snapshot of one is, and for how long nothing is applied while
// the snapshot is made. Run it once: it has no ops.
func BenchmarkReadyTasks(b *testing.B) {
	const tasks, batch = 1_000_000, 1000
	spec := make([]command.TaskSpec, batch)
	for i := range spec {
		spec[i].Payload = make([]byte, 100)
	}
	l := newLoad(b)
	ids := l.open(1)
	before := heapInUse()
	for i := range uint64(tasks / batch) {
		l.add(command.Cmd{Session: ids[0], Seq: i + 1, Floor: i + 1, Op: command.OpSubmit}, &command.Submit{Queue: "jobs", Tasks: spec})
		l.apply(l.entry())
	}
	b.ReportMetric(float64(heapInUse()-before)/tasks, "B/task")
	began := time.Now()
	snapshot := l.m.Encode()
	b.ReportMetric(time.Since(began).Seconds()*1000, "ms-encode")
	b.ReportMetric(float64(len(snapshot))/tasks, "snapshot-B/task")
	began = time.Now()
	require.NoError(b, New().Restore(snapshot))
	b.ReportMetric(time.Since(began).Seconds()*1000, "ms-restore")
	runtime.KeepAlive(l)
}

func heapInUse() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

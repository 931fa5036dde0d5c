package aged

import (
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// submit returns the IDs of the new tasks.
func (b *builder) submit(queue string, tasks ...command.TaskSpec) []command.TaskID {
	answer := command.SubmitAnswer{IDs: make([]command.TaskID, len(tasks))}
	if r := b.do(b.app, command.OpSubmit, &command.Submit{Queue: queue, Tasks: tasks}); b.err == nil {
		b.check(command.Decode(r.Body, &answer))
	}
	return answer.IDs
}

// labels are those of every worker.
var labels = []string{"gpu", "ssd"}

// claim makes a session the worker of n tasks.
func (b *builder) claim(c *client, queue string, n int) []command.Assigned {
	b.do(c, command.OpWant, &command.Want{Queue: queue, N: uint64(n), Labels: labels, Reader: 1})
	var claims command.Assignment
	b.check(command.Decode(b.m.Query(&command.Query{Kind: command.QueryClaims, Session: c.id, Name: queue}).Body, &claims))
	if len(claims.Tasks) != n {
		b.check(fmt.Errorf("a worker of queue %s has %d tasks, not %d", queue, len(claims.Tasks), n))
		return make([]command.Assigned, n)
	}
	return claims.Tasks
}

func (b *builder) finish(c *client, queue string, task command.Assigned, end command.End) {
	end.ID, end.Claim = task.ID, task.Claim
	b.do(c, command.OpFinish, &command.Finish{Queue: queue, Ends: []command.End{end}})
}

// settings has every setting of a queue, with values that depend on n.
func settings(queue string, n uint64) command.QueueSettings {
	return command.QueueSettings{
		Queue: queue, MaxReady: 100_000 + n, Retention: long + n, MaxRunning: 1000 + n, MaxCrashes: 5, DeadRetention: long + n,
		Every: long / n, Burst: n, Starts: n, Per: long, MaxPerKey: 100 + n,
	}
}

const allSettings = command.SetMaxReady | command.SetRetention | command.SetMaxRunning | command.SetRate | command.SetDeadRetention | command.SetMaxPerKey

// keepResults makes a queue keep its finished tasks for as long as the tests run.
func (b *builder) keepResults(queue string) {
	b.do(b.app, command.OpQueue, &command.Declaration{Queue: queue, Retention: long, Set: command.SetRetention})
}

// queues leaves queues that are declared, overridden, paced, paused and waited on.
func (b *builder) queues() {
	worker := b.open("worker")
	for i := range many {
		queue := name("queue", i)
		declaration := command.Declaration{QueueSettings: settings(queue, 1), Set: allSettings, Worker: true}
		if b.version >= version.DeclaredAttempts {
			declaration.Set |= command.SetAttempt
			declaration.Attempt = command.Allowance{Attempts: 7, Timeout: long}
		}
		if b.version >= version.KeyLimits {
			declaration.Set |= command.SetPerKey
			declaration.PerKey = perKey(1)
		}
		b.do(worker, command.OpQueue, &declaration)
		b.do(worker, command.OpWant, &command.Want{Queue: queue, N: 2, Labels: labels, Reader: 1})
		b.do(b.app, command.OpPause, &command.Pause{Queue: name("paused", i), Paused: true}) // there is no such queue
	}
	paced := name("queue", 0)
	override := command.OverrideQueue{QueueSettings: settings(paced, 2), Set: command.Overridable &^ command.SetPerKey}
	if b.version >= version.KeyLimits {
		override.Set, override.PerKey = command.Overridable, perKey(2)
	}
	b.do(b.app, command.OpOverrideQueue, &override)
	b.do(b.open("paced"), command.OpWant, &command.Want{Queue: paced, N: 10})
	b.submit(paced, make([]command.TaskSpec, 5)...)
	for _, paused := range []bool{true, false, true} {
		b.do(b.app, command.OpPause, &command.Pause{Queue: name("queue", 1), Paused: paused})
	}
}

// tasks leaves tasks in every state but those of lostTasks and deadLetters.
func (b *builder) tasks() {
	const queue = "aged/tasks"
	b.keepResults(queue)
	spec := func(i int) command.TaskSpec {
		return command.TaskSpec{
			Payload: value(i, 100), Priority: uint8(i % command.NumPriorities), Deadline: long, Unique: fmt.Sprint("unique/", i), Window: long,
			Own: command.Allowance{Attempts: 7, Timeout: minute}, Carry: "traceparent",
		}
	}
	progress := command.TaskProgress{Reported: true, Done: 1, Total: 2, Note: "half"}
	ends := []command.End{
		{How: command.EndDone, Result: []byte("result")},
		{How: command.EndDiscard, Err: "discarded"},
		{How: command.EndRetry, Delay: long / 2, Err: "try again", Checkpoint: []byte("checkpoint"), Progress: progress},
		{How: command.EndCheckpoint, Checkpoint: []byte("checkpoint"), Progress: progress},
		{How: command.EndRelease, Reader: 1},
		{How: command.EndRelease, Interrupted: true},
	}
	for i := range len(ends) + 1 {
		b.submit(queue, spec(i))
	}
	worker := b.open("worker")
	claims := b.claim(worker, queue, len(ends)+1)
	for i, end := range ends {
		b.finish(worker, queue, claims[i], end)
	}
	b.do(b.app, command.OpCancelTask, &command.CancelTask{ID: claims[len(ends)].ID, Reason: "cancelled while running"})

	var previous []command.TaskID
	for i := 10; i < 10+many; i++ {
		s := spec(i)
		switch i % 6 {
		case 1:
			s.Delay = long / 2
		case 2:
			s.OrderKey = fmt.Sprint("order/", i%30)
		case 3:
			s.After = previous
		case 4:
			s.Needs, s.Soft = labels[:1], i%12 == 4
		case 5:
			s.UntilStart, s.Window = true, 0
		}
		previous = b.submit(queue, s)
	}
	b.submit(queue, command.TaskSpec{Payload: value(1, 300<<10)}) // one record above every buffer
	b.submit(queue, command.TaskSpec{Unique: "debounced", Delay: long, Replace: true, MaxDelay: long})
	b.do(b.app, command.OpTxn, &command.Txn{
		Ops:     []command.KeyOp{{Kind: command.KeyPut, Key: "aged/gate"}},
		Submits: []command.Submit{{Queue: queue, Tasks: []command.TaskSpec{{Gated: true}}}},
	})
}

// lostTasks leaves a task that has lost its worker and is claimed again, ahead of one of lower priority.
func (b *builder) lostTasks() {
	const queue = "aged/lost"
	b.submit(queue, command.TaskSpec{Priority: 1}, command.TaskSpec{})
	crashed := b.open("crashed")
	b.claim(crashed, queue, 1)
	b.do(crashed, command.OpCloseSession, &command.CloseSession{Lost: true})
	b.claim(b.open("worker"), queue, 1)
}

// suspectTasks leaves a suspect whose session ended while another task that had lost workers ran there.
func (b *builder) suspectTasks() {
	if b.version < version.Fifth {
		return
	}
	const queue = "aged/suspects"
	b.excusedTask()
	ids := b.submit(queue, command.TaskSpec{}, command.TaskSpec{})
	for i, starts := range []int{2, 2, 2, 1} {
		worker := b.open(name("crashed", i))
		for _, task := range b.claim(worker, queue, starts) {
			b.finish(worker, queue, task, command.End{How: command.EndReceived})
		}
		b.do(worker, command.OpWant, &command.Want{Queue: queue, N: uint64(len(ids))})
		b.wait(time.Second)
		b.do(nil, command.OpKeepAlive, &command.KeepAlive{Sessions: []command.SessionID{worker.id}})
		b.do(worker, command.OpCloseSession, &command.CloseSession{Lost: true})
	}
	if b.version >= version.Sixth {
		b.surviveProbation(queue)
	}
}

// surviveProbation leaves a suspect of the queue running after its long probation.
func (b *builder) surviveProbation(queue string) {
	worker := b.open("survivor")
	b.finish(worker, queue, b.claim(worker, queue, 1)[0], command.End{How: command.EndReceived})
	b.wait(5 * time.Second)
	b.do(nil, command.OpKeepAlive, &command.KeepAlive{Sessions: []command.SessionID{worker.id}})
}

// excusedTask leaves a task whose neighbor has lost a worker during its probation.
func (b *builder) excusedTask() {
	const queue = "aged/excused"
	b.keepResults(queue)
	ids := b.submit(queue, command.TaskSpec{}, command.TaskSpec{})
	for i, starts := range []int{2, 2, 2, 1} {
		worker := b.open(name("poisoned", i))
		for _, task := range b.claim(worker, queue, starts) {
			b.finish(worker, queue, task, command.End{How: command.EndReceived})
		}
		b.do(worker, command.OpCloseSession, &command.CloseSession{Lost: true})
	}
	b.do(b.app, command.OpCancelTask, &command.CancelTask{ID: ids[0]})
	b.claim(b.open("spared"), queue, 1)
}

// deadLetters leaves dead tasks with all that they need to be redriven.
func (b *builder) deadLetters() {
	const queue = "aged/dead"
	b.keepResults(queue)
	first := b.submit(queue, command.TaskSpec{Payload: []byte("poison"), Unique: "first", Window: long, Needs: labels, Soft: true})
	b.submit(queue, command.TaskSpec{After: first, Delay: long}, command.TaskSpec{Delay: long, Deadline: 1})
	worker := b.open("worker")
	b.finish(worker, queue, b.claim(worker, queue, 1)[0], command.End{How: command.EndDead, Err: "failed", Node: "thief"})
}

// fairTasks leaves a queue whose tenants take turns.
func (b *builder) fairTasks() {
	if b.version < version.Second {
		return
	}
	const queue = "aged/fair"
	var tasks []command.TaskSpec
	for i := range 40 {
		tasks = append(tasks, command.TaskSpec{Priority: uint8(i % 2), FairKey: []string{"", "a", "b"}[i%3], Needs: labels[:i%5/3]})
	}
	b.submit(queue, tasks...)
	b.claim(b.open("worker"), queue, 15)
	tasks = nil
	for i := range b.bulk(28_000) {
		tasks = append(tasks, command.TaskSpec{FairKey: fmt.Sprint(i)})
	}
	b.submit(queue, tasks...)
}

// groups leaves an open group, and a closed one whose members have ended in every way.
func (b *builder) groups() {
	if b.version < version.Third {
		return
	}
	const queue = "aged/groups"
	b.keepResults(queue)
	opens := command.TaskSpec{Opens: true}
	member := func(group command.TaskID) command.TaskSpec {
		return command.TaskSpec{Group: group, GroupQueue: queue}
	}
	finals := b.submit(queue, opens, opens)
	members := b.submit(queue, member(finals[0]), member(finals[0]), member(finals[0]), member(finals[1]))
	worker := b.open("worker")
	claims := b.claim(worker, queue, 2)
	b.finish(worker, queue, claims[0], command.End{How: command.EndDone})
	b.finish(worker, queue, claims[1], command.End{How: command.EndDead})
	b.do(b.app, command.OpCancelTask, &command.CancelTask{ID: members[2]})
	for _, final := range finals {
		b.do(b.app, command.OpCloseGroup, &command.CloseGroup{Queue: queue, ID: final})
	}
}

// omittedError leaves a task that failed while there was no memory for its error.
func (b *builder) omittedError() {
	if b.version < version.Seventh {
		return
	}

	const queue, defaultMemory = "aged/omitted", 1 << 40
	b.submit(queue, command.TaskSpec{}, command.TaskSpec{}) // the first error is always stored
	worker := b.open("worker")
	claims := b.claim(worker, queue, 2)

	b.do(b.app, command.OpBounds, &command.Bounds{Memory: 1 << 10})
	for _, task := range claims {
		b.finish(worker, queue, task, command.End{How: command.EndRetry, Delay: long / 2, Err: "try again"})
	}
	b.do(b.app, command.OpBounds, &command.Bounds{Memory: defaultMemory})
}

// ceiling leaves a fair key whose handler has submitted while the key crowded the memory.
func (b *builder) ceiling() {
	if b.version < version.DeadShares {
		return
	}

	const queue, defaultMemory = "aged/ceiling", 1 << 40
	b.submit(queue, command.TaskSpec{FairKey: "large", Payload: make([]byte, 200_000)})
	b.do(b.app, command.OpBounds, &command.Bounds{Memory: uint64(b.m.Size()) * 4 / 3})
	successor := &command.Submit{Queue: queue, Tasks: []command.TaskSpec{{FairKey: "large"}}}
	b.add(b.app, command.OpSubmit, successor).Headroom = command.WorkHeadroom
	b.do(b.app, command.OpBounds, &command.Bounds{Memory: defaultMemory})
}

func (b *builder) derivedMemory() {
	if b.version >= version.DerivedMemory {
		b.do(b.app, command.OpDeriveMemory, &command.DeriveMemory{Bytes: 1 << 39})
	}
}

// cutRetention leaves a queue whose finished task was dropped early. It must precede all other finished tasks.
func (b *builder) cutRetention() {
	if b.version < version.CutRetentions {
		return
	}

	const queue, defaultFinished = "aged/cut", 100_000
	b.do(b.app, command.OpBounds, &command.Bounds{Finished: 1})
	for _, id := range b.submit(queue, command.TaskSpec{}, command.TaskSpec{}) {
		b.do(b.app, command.OpCancelTask, &command.CancelTask{ID: id})
	}
	b.do(b.app, command.OpBounds, &command.Bounds{Finished: defaultFinished})

	// Its submitter leaves a MaxAttempts and a Timeout behind.
	left := command.QueueSettings{Queue: queue, Attempt: command.Allowance{Attempts: 3, Timeout: long}}
	b.do(b.app, command.OpQueue, &command.Declaration{QueueSettings: left, Set: command.SetAttempt})
	b.do(b.app, command.OpQueue, &command.Declaration{QueueSettings: left, Withdraw: true})
}

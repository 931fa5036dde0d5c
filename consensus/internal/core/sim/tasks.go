package sim

import (
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

const queueName = "q"

// job is a task that the client works on.
type job struct {
	id    command.TaskID
	claim command.Token
}

// works reports under which claim the client takes a task for its own.
func (c *client) works(id command.TaskID) command.Token {
	if j := c.session.jobs[id]; j != nil && c.valid() {
		return j.claim
	}
	return 0
}

// submit draws tasks that have to wait, for their time or for their turn: each is in one
// place all the while (T2).
func (c *client) submit() {
	c.pending++
	tasks := make([]command.TaskSpec, 1+c.w.rnd.IntN(3))
	for i := range tasks {
		tasks[i].Payload = []byte{byte(i)}
		if c.w.chance(4) {
			tasks[i].Delay = c.w.upTo(second)
		}
		if c.w.chance(4) {
			tasks[i].OrderKey = "o"
		}
	}
	c.doMaybeBatched(command.OpSubmitBatch, &command.Submit{Queue: queueName, Tasks: tasks}, func(r command.Result) {
		c.pending--
		c.w.stats.Submitted++
	})
}

// want asks for tasks if there are none to do.
func (c *client) want() {
	if c.session.wanted || len(c.session.jobs) > 0 || c.at%2 == 0 && !c.w.calm {
		return
	}
	c.session.wanted = true
	c.do(command.OpWant, &command.Want{Queue: queueName, N: 1 + c.w.rnd.Uint64N(3)}, func(command.Result) {})
}

// askClaims finds the assignments whose notices were lost.
func (c *client) askClaims() {
	s := c.session.id
	c.ask(&command.Query{Kind: command.QueryClaims, Session: s, Name: queueName}, func(r command.Result) {
		var a command.Assignment
		if r.Code != command.OK || command.Decode(r.Body, &a) != nil || c.session.id != s {
			return
		}
		c.assigned(&a)
		c.session.assigned = max(c.session.assigned, a.Total)
	})
}

// assigned begins the tasks that are news, and counts them. One assignment may be told by a notice
// and by the reply to a question: claims tell copies apart.
func (c *client) assigned(a *command.Assignment) (news uint64) {
	if a.Total >= c.session.newest { // an older notice that came late says nothing about now
		c.session.newest, c.session.wanted = a.Total, a.Want > 0
	}
	for i := range a.Tasks {
		t := &a.Tasks[i]
		if c.session.seen[t.Claim] {
			continue
		}
		news++
		c.session.seen[t.Claim] = true
		j := &job{t.ID, t.Claim}
		c.session.jobs[t.ID] = j
		longest := uint64(300 * millisecond)
		if c.w.calm {
			longest = 10 * millisecond
		}
		c.wait(c.w.between(5*millisecond, longest), func() { c.finish(j) })
	}
	return news
}

// finish ends the belief in a claim, and then reports how it went: while the report is on its way
// the task may be somebody else's already (protocol 12).
func (c *client) finish(j *job) {
	if c.session.jobs[j.id] != j || !c.valid() {
		return
	}
	if !c.w.cfg.mutant.is(believeUntilReleased) {
		delete(c.session.jobs, j.id)
	}
	how := []command.TaskEnd{command.EndDone, command.EndDone, command.EndDone, command.EndRetry, command.EndRelease}[c.w.rnd.IntN(5)]
	if c.w.calm {
		how = command.EndDone
	}
	m := &command.Finish{Queue: queueName, Ends: []command.End{{ID: j.id, Claim: j.claim, How: how, Delay: c.w.upTo(200 * millisecond)}}}
	c.doMaybeBatched(command.OpFinishBatch, m, func(r command.Result) {
		var a command.FinishAnswer
		if r.Code != command.OK || command.Decode(r.Body, &a) != nil || slices.Contains(a.Refused, 0) {
			c.w.fail("T1: client %d ends task %d under its claim %d and is refused: %+v", c.at, j.id, j.claim, r)
		}
		if c.session.jobs[j.id] == j {
			delete(c.session.jobs, j.id)
		}
	})
}

// haunt reports the end of a task whose claim was lost with its session.
func (c *client) haunt() {
	if len(c.zombies) == 0 {
		return
	}
	m := &command.Finish{Queue: queueName, Ends: c.zombies[:1]}
	c.zombies = c.zombies[1:]
	c.doMaybeBatched(command.OpFinishBatch, m, func(command.Result) {})
}

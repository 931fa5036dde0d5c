package steal

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
	"github.com/clatter-go/clatter/workqueue/internal/taskid"
)

// MaxCancelled bounds what a thief remembers of cancelled tasks that it has not started. What is
// beyond is started, and its result ignored.
const MaxCancelled = 4096

// Cancel takes the news that a victim's tasks were cancelled.
func (t *Thief) Cancel(from string, m *peermsg.Cancel) {
	t.mu.Lock()
	o := t.origins[from]
	t.mu.Unlock()
	if o == nil {
		return
	}
	claims := make(map[uint64]struct{}, len(m.Claims))
	for _, c := range m.Claims {
		claims[c] = struct{}{}
	}
	// Noted before the workers are looked at: who starts one of them now sees it in begin.
	o.mu.Lock()
	if o.start != 0 && o.start != m.Instance { // 0: this overtook the first answer
		claims = nil
	}
	if len(o.recalled)+len(claims) > MaxCancelled {
		o.recalled = nil // nearly all are of tasks that ended at the same time
	}
	if o.recalled == nil {
		o.recalled = map[uint64]struct{}{}
	}
	for c := range claims {
		o.recalled[c] = struct{}{}
	}
	o.mu.Unlock()
	t.queue.CancelRunning(func(j *executor.Job) bool {
		_, cancelled := claims[uint64(j.Claim)]
		return cancelled && j.Owner == executor.Owner(o)
	})
}

// Awaits reports whether the victim is there and waits for the task.
func (o *Victim) Awaits(j *executor.Job) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.recalled) > 0 {
		if _, cancelled := o.recalled[uint64(j.Claim)]; cancelled {
			delete(o.recalled, uint64(j.Claim))
			return false
		}
	}
	return o.start == j.Instance && !o.gone && !o.over
}

// Request returns the next request for volatile tasks.
func (o *Victim) Request(want int) peermsg.StealRequest {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ask++
	return peermsg.StealRequest{Queue: o.thief.queue.Name, Epoch: o.era, Seq: o.ask, Ack: o.seq, Want: want}
}

// Local is false: the victim keeps the records of its tasks.
func (o *Victim) Local() bool { return false }

// Stolen is true for every job of a victim.
func (o *Victim) Stolen() bool { return true }

// Lateness returns how much longer a round trip took than the fastest one, which stands for the network.
func (o *Victim) Lateness(trip time.Duration) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.fastest == 0 || trip < o.fastest {
		o.fastest = trip
	}
	return trip - o.fastest
}

// Receive takes the response to a Request, and returns its jobs.
func (o *Victim) Receive(a *peermsg.StealResponse, err error, want int, now time.Time) (jobs []executor.Job) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.asking = false
	if err != nil {
		o.unclear, o.left, o.line = true, 0, time.Time{}
		o.pause = min(max(2*o.pause, RetryDelay), time.Second)
		o.rest = now.Add(o.pause)
		return nil
	}
	if o.start != 0 && o.start != a.Instance {
		o.recalled = nil // its claims count from 1 again
	}
	o.start, o.seq = a.Instance, a.Seq
	if o.unclear {
		o.unclear, o.pause = false, 0
	}
	o.heard(len(a.Tasks), a.Left, want, now)
	// One piece of memory for all of a chunk: they end soon after each other.
	jobs = make([]executor.Job, len(a.Tasks))
	names := taskid.NewGenerator(o.Name, o.start)
	for i := range a.Tasks {
		jobs[i] = o.job(&a.Tasks[i], now)
		jobs[i].ID = names.ID(jobs[i].Number)
	}
	return jobs
}

// job counts the deadline from now: the time that was left has travelled, because the clocks of
// two nodes differ.
func (o *Victim) job(p *peermsg.Task, now time.Time) executor.Job {
	j := executor.Job{
		Number: p.Number, Claim: command.Token(p.Claim), Attempt: int32(p.Attempt), Failed: int32(p.Failed),
		Submitted: int64(p.Submitted), Payload: p.Payload, Checkpoint: p.Checkpoint, Carry: p.Carry,
		Owner: o, Instance: o.start, Limits: p.Limits.OrNil(),
	}
	if p.Left > 0 {
		j.Deadline = executor.UnixAfter(now, p.Left)
	}
	return j
}

// ReceiveLoan takes the answer to a request for durable tasks, which has lent n of them.
func (o *Victim) ReceiveLoan(n int, a *peermsg.BorrowResponse, want int) {
	now := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.asking, o.unclear = false, false
	o.heard(n+a.Transferred, a.Left, want, now)
	if a.Transferred > 0 { // they are a commit away, and until then it looks as if we had room
		o.rest = now.Add(o.thief.engine.Stretch(SlowRequest))
	}
}

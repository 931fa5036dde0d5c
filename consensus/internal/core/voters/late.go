package voters

import (
	"slices"
	"time"
)

const (
	// lateLeader is the scheduling delay from which a leader looks for a successor. Every write of the
	// cluster waits several times as long.
	lateLeader = 50 * time.Millisecond

	// lateFor is how long the delay must last, so that a short burst of work moves no leadership.
	lateFor = 2 * time.Second

	// The pauses of Restraint. Each doubles whenever it is used, up to maxPause.
	retryPause    = 5 * time.Second // after a handover that has not taken place
	handoverPause = time.Minute     // after one that has
	maxPause      = 32 * time.Minute
)

// Restraint keeps a leadership from circling when the load follows it. It belongs to one node and
// outlasts its terms. The zero value allows a handover at once.
type Restraint struct {
	last, next time.Duration // on the clock of View.Now: the last attempt, and the earliest next one
	handovers  int           // recent terms in which there was an attempt
}

func doubled(pause time.Duration, times int) time.Duration {
	return min(pause<<min(times, 16), maxPause)
}

// handOverIfLate hands the leadership of a busy process to a voter that waits at most half as long for a
// processor, and whose disk is not slower. The leader's typical delay is compared with the others' current
// one, which is no shorter, so equal loads move nothing.
func (p *Pilot) handOverIfLate(v *View) Step {
	prompt := slices.DeleteFunc(v.voters(), func(s Seat) bool {
		return s.ID == v.Self || !s.Active || s.SlowerDisk || !s.ReportsDelay || s.Delay > v.Delay/2 || !v.staying(s)
	})
	since(&p.late, v.Delay >= lateLeader && len(prompt) > 0, v.Now)
	if p.late < 0 || v.Now-p.late < lateFor {
		return Step{}
	}
	return p.handOver(v, prompt, "this process is short of CPU, which slows every node's writes")
}

// handOverIfSlow hands the leadership to a voter with a clearly faster disk, because every write waits
// for the disk of the leader.
func (p *Pilot) handOverIfSlow(v *View) Step {
	faster := slices.DeleteFunc(v.voters(), func(s Seat) bool { return !s.FasterDisk || !s.Active || !v.staying(s) })
	return p.handOver(v, faster, "the disk of this node is slower than another voter's, which slows every node's writes")
}

// handOver transfers the leadership to one of the better voters, if the Restraint allows it.
func (p *Pilot) handOver(v *View, better []Seat, why string) Step {
	r := p.set.Restraint
	if r == nil || len(better) == 0 || v.Now < r.next {
		return Step{}
	}
	if p.attempts == 0 && r.handovers > 0 && v.Now-r.last < doubled(handoverPause, r.handovers-1) {
		return Step{}
	}
	step := p.transfer(v, better, why)
	if step.Kind != Transfer {
		return Step{}
	}
	if v.Now-r.last > 2*maxPause {
		r.handovers = 0
	}
	if p.attempts == 0 {
		r.handovers++
	}
	r.last, r.next = v.Now, v.Now+doubled(retryPause, p.attempts)
	p.attempts++
	return step
}

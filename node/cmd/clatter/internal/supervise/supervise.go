// Package supervise runs a program under a lease, and stops it and its descendants before the lease
// ends.
//
// On Unix a guard process stands between the caller and the program. It is told each new deadline,
// so it stops the program in time even if the caller is killed or frozen. On Windows a job object
// kills the program when the caller dies.
package supervise

import (
	"os"
	"syscall"
	"time"
)

// Command is a program and the lease that it runs under. It inherits the standard streams.
type Command struct {
	Path string
	Args []string // including the program's name
	Env  []string

	// Deadline returns the time by which every process must be dead. It grows with each renewal.
	Deadline func() time.Time
	// Grace is the time from SIGTERM to SIGKILL. SIGTERM is sent this long before the deadline.
	Grace time.Duration
	// Stop is closed to stop the program at once.
	Stop <-chan struct{}
	// Asked is closed to send SIGTERM while the lease goes on. The grace period begins only with Stop.
	Asked <-chan struct{}
	// Signals are passed on; see [Notify].
	Signals <-chan os.Signal
}

// Result is how a program ended.
type Result struct {
	Code    int  // its exit status, or 128 plus the signal that ended it
	Stopped bool // by Stop, by Asked or by the deadline
}

// StartError reports that the program could not be started.
type StartError struct{ Reason string }

func (e *StartError) Error() string { return e.Reason }

// order is a message to whoever watches the processes.
type order struct {
	Deadline time.Duration  `json:",omitempty"` // by clock, which all processes share
	Stop     bool           `json:",omitempty"`
	Signal   syscall.Signal `json:",omitempty"`
	Ask      bool           `json:",omitempty"`

	// Of a Signal: when it arrived, and who has it already: a process group, everyone, or 0.
	At      time.Duration `json:",omitempty"`
	Reached int           `json:",omitempty"`
}

const (
	// idlePoll is the longest sleep. Timers stand still while the machine is suspended.
	idlePoll = 100 * time.Millisecond
	busyPoll = 10 * time.Millisecond

	// spread is how long a sender may take to signal one process after another.
	spread = 100 * time.Millisecond
)

// deadline reads the clock first, so that a pause in between makes the result earlier.
func (c *Command) deadline() time.Duration {
	now := clock()
	return now + time.Until(c.Deadline())
}

// relay sends renewals, signals and the request to stop until done is closed. It calls overdue
// whenever it finds that the deadline has passed.
func (c *Command) relay(deadline time.Duration, send func(order), overdue func(), done <-chan struct{}) {
	tick := time.NewTicker(min(idlePoll, max(c.Grace/4, busyPoll)))
	defer tick.Stop()
	for stop, asked := c.Stop, c.Asked; ; {
		select {
		case <-done:
			return
		case <-stop:
			stop = nil
			send(order{Stop: true})
		case <-asked:
			asked = nil
			send(order{Ask: true})
		case s := <-c.Signals:
			if number, ok := s.(syscall.Signal); ok {
				send(order{Signal: number, At: clock()})
			}
		case <-tick.C:
			if next := c.deadline(); next > deadline+busyPoll && (stop != nil || c.Stop == nil) {
				deadline = next
				send(order{Deadline: deadline})
			} else if clock() > deadline+idlePoll {
				overdue()
			}
		}
	}
}

// watch carries out orders, and returns when every process has ended. A closed channel of orders
// means stop. Processes that outlive the program are stopped too, since the lease ends with it.
func watch(t *tree, deadline, grace time.Duration, orders <-chan order) (r Result) {
	var wanted, asked, exited, stopping bool
	var exitedAt time.Duration
	for {
		if exited && t.empty() {
			return r
		}

		now := clock()
		// A SIGTERM that has ended the program may have reached its children too. Its order says so.
		leftovers := exited && !asked && now >= exitedAt+3*spread
		if !stopping && (wanted || leftovers || now >= deadline-grace) {
			stopping, deadline = true, min(deadline, now+grace)
			r.Stopped = r.Stopped || !exited
			if !asked {
				t.terminate()
			}
		}

		pause := busyPoll
		if !stopping && !exited {
			pause = min(idlePoll, deadline-grace-now)
			t.track()
		} else if now >= deadline {
			t.kill()
		}

		select {
		case r.Code = <-t.exit:
			exited, exitedAt = true, clock()
			r.Stopped = r.Stopped || clock() >= deadline // this process was frozen
		case o, open := <-orders:
			switch {
			case !open:
				wanted, orders = true, nil
			case o.Stop:
				wanted = true
			case o.Ask:
				if !stopping && !exited {
					asked, r.Stopped = true, true
					t.terminate()
				}
			case o.Signal != 0:
				t.forward(o)
			case !stopping && !wanted:
				deadline = o.Deadline
			}
		case <-time.After(pause):
		}
	}
}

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
	// Signals are passed on; see [Notify].
	Signals <-chan os.Signal
}

// Result is how a program ended.
type Result struct {
	Code    int  // its exit status, or 128 plus the signal that ended it
	Stopped bool // by Stop or by the deadline
}

// StartError reports that the program could not be started.
type StartError struct{ Reason string }

func (e *StartError) Error() string { return e.Reason }

// order is a message to whoever watches the processes.
type order struct {
	Deadline time.Duration  `json:",omitempty"` // by clock, which all processes share
	Stop     bool           `json:",omitempty"`
	Signal   syscall.Signal `json:",omitempty"`
}

const (
	// idlePoll is the longest sleep. Timers stand still while the machine is suspended.
	idlePoll = 100 * time.Millisecond
	busyPoll = 10 * time.Millisecond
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
	for stop := c.Stop; ; {
		select {
		case <-done:
			return
		case <-stop:
			stop = nil
			send(order{Stop: true})
		case s := <-c.Signals:
			if number, ok := s.(syscall.Signal); ok {
				send(order{Signal: number})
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
	var wanted, exited, stopping bool
	for {
		if exited && t.empty() {
			return r
		}
		now := clock()
		if !stopping && (wanted || exited || now >= deadline-grace) {
			stopping, deadline = true, min(deadline, now+grace)
			r.Stopped = r.Stopped || !exited
			t.terminate()
		}
		pause := busyPoll
		if !stopping {
			pause = min(idlePoll, deadline-grace-now)
			t.track()
		} else if now >= deadline {
			t.kill()
		}
		select {
		case r.Code = <-t.exit:
			exited = true
			r.Stopped = r.Stopped || clock() >= deadline // this process was frozen
		case o, open := <-orders:
			switch {
			case !open:
				wanted, orders = true, nil
			case o.Stop:
				wanted = true
			case o.Signal != 0:
				t.forward(o.Signal)
			case !stopping && !wanted:
				deadline = o.Deadline
			}
		case <-time.After(pause):
		}
	}
}

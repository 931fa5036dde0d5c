package lag

import (
	"time"

	"github.com/clatter-go/clatter/internal/display"
)

const (
	// Noticeable is the delay from which a message about a timeout names it as a likely cause.
	Noticeable = 100 * time.Millisecond

	// Harmful is the lasting delay that needs attention: calls take about a second, and default leases
	// are lost at five times as much. The alert ClatterSchedulingDelay has the same threshold.
	Harmful = 200 * time.Millisecond

	// Advice says what helps against a delay, the harmless step first.
	Advice = "run fewer goroutines or workers that compute, raise the CPU limit, use longer leases, or set NonVoter on nodes that compute"
)

// Delays knows the scheduling delays that the calls of a node depend on.
type Delays interface {
	// LongestDelay returns the longest recent delay of this node and the voters, and the name of that
	// voter, or "" for this node.
	LongestDelay() (voter string, delay time.Duration)
}

// Late is a scheduling delay and whose it is.
type Late struct {
	Voter string // "" for this node
	Delay time.Duration
}

// Of returns the longest delay that s knows of.
func Of(s Delays) Late {
	voter, delay := s.LongestDelay()
	return Late{voter, delay}
}

// Noticeable reports whether the delay is a likely cause of a timeout.
func (l Late) Noticeable() bool { return l.Delay >= Noticeable }

// Stretch returns the timeout of a request that an idle cluster answers within limit.
func (l Late) Stretch(limit time.Duration) time.Duration {
	return limit + Allowance(l.Delay, requestWaits)
}

// String describes the delay in a clause.
func (l Late) String() string {
	who := "this node"
	if l.Voter != "" {
		who = "the voter " + display.Name(l.Voter)
	}
	return who + " is short of CPU, with a scheduling delay of up to " + display.Duration(l.Delay)
}

package client

import (
	"context"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/wait"
)

// One commit wakes many writers at once. Their next writes share a command, which saves most of what each would
// cost the leader, the log and the session's window on every replica.
//
// Writes are joined between the gate and the link. So each remains a call of its own for hooks, permissions, the
// gate, releases and Retry, and only the link and the cluster see fewer commands. A write waits only for the
// goroutines that are ready to run, and never for a timer or for an answer.

const (
	// joinFrom is the number of concurrent writers from which they look for company. Those that have been answered
	// but have not run yet count too, or the first writes after each commit would go alone and start a commit early.
	joinFrom = 4
	// sharedBytes is the size at which a shared command takes no further part. All of its parts wait for its last
	// byte, which matters on a narrow link.
	sharedBytes = 16 << 10
)

// joins reports whether a call that has passed its gate is gathered. c.mu is held.
func (c *Client) joins(k *call) bool {
	switch {
	case k.origin().shared != nil: // it may be in the log as a part, so it cannot go alone
		return true
	case k.cmd != nil || !k.unsigned.Joinable():
		return false
	case len(c.gathered) > 0:
		return true
	}
	return c.writers.Load() >= joinFrom
}

// addGathered keeps k for the next sendGathered. c.mu is held.
func (c *Client) addGathered(k *call) {
	if len(c.gathered) == 0 {
		c.gather.Notify()
	}
	c.gathered = append(c.gathered, k)
}

// runJoining sends the gathered calls whenever the callers that were woken with them have had their turn.
func (c *Client) runJoining(ctx context.Context) {
	for wait.Await(ctx, wait.Forever, c.gather, nil) {
		lag.Yield()

		c.mu.Lock()
		if len(c.gathered) > 0 {
			c.sendGathered(c.link)
			c.admit(c.now()) // abandoned calls may have left room
		}
		c.mu.Unlock()
	}
}

// sendGathered gives l the gathered calls, in their order and in as few commands as possible. c.mu is held.
func (c *Client) sendGathered(l link) {
	var out []*call
	rest := slices.DeleteFunc(c.gathered, c.dropIfOver)
	for len(rest) > 0 {
		var n int
		switch k := rest[0]; {
		case k.committedTo() != nil:
			n = countWhile(rest, func(o *call) bool { return o.committedTo() == k.committedTo() })
		case k.first != nil: // its own signer has nobody left to report its end
			n = 1
			share(rest[:1])
		default:
			if n = companions(rest); n == 1 {
				k.sign()
				out, rest = append(out, k), rest[1:]
				continue
			}
			share(rest[:n])
		}
		out, rest = append(out, c.newAttempt(rest[:n])), rest[n:]
	}

	clear(c.gathered)
	c.gathered = c.gathered[:0]
	l.take(out...)
}

// dropIfOver reports whether a gathered call has ended, and then frees its room. c.mu is held.
func (c *Client) dropIfOver(k *call) bool {
	if k.over {
		c.dropAbandoned(k, c.now())
	}
	return k.over
}

// companions returns how many of the first calls can become the parts of one new command.
func companions(calls []*call) int {
	lead, size := &calls[0].unsigned, 0
	return countWhile(calls[:min(len(calls), command.MaxParts)], func(k *call) bool {
		fits := size < sharedBytes
		size += k.size
		fresh := k.first == nil && k.shared == nil
		return fits && fresh && k.unsigned.Session == lead.Session && k.unsigned.Headroom == lead.Headroom
	})
}

func countWhile(calls []*call, belongs func(*call) bool) (n int) {
	for n < len(calls) && belongs(calls[n]) {
		n++
	}
	return n
}

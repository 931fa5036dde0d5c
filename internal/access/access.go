// Package access applies the user's Authorize function to what package permit says about a request.
// It logs and counts the refusals.
package access

import (
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/permit"
	"github.com/clatter-go/clatter/transport"
)

// Question is the argument of Authorize. Package node documents its fields.
type Question struct {
	Node        string
	Certificate *x509.Certificate
	Action      permit.Action
	Kind        permit.Kind
	Name        string
	Prefix      bool
	Site        string
}

// Unknown is the action of a refused request that package permit could not describe.
const Unknown permit.Action = "unknown"

// Actions lists the actions under which refusals are counted.
var Actions = [...]permit.Action{permit.Read, permit.Write, permit.Work, permit.Manage, permit.Monitor, permit.Backup, permit.Admin, permit.Vote, Unknown}

const (
	logInterval = 10 * time.Second // between two lines about one action
	maxReason   = 256              // bytes
)

// Checker asks Authorize. A nil Checker allows everything.
type Checker struct {
	authorize func(Question) error
	self      transport.Identity
	log       *slog.Logger
	refused   [len(Actions)]counter
	panics    counter
}

type counter struct {
	total  atomic.Uint64
	logged atomic.Int64 // Unix ns
}

// add counts an event and reports whether to log it.
func (c *counter) add() (total uint64, due bool) {
	total = c.total.Add(1)
	now, last := time.Now().UnixNano(), c.logged.Load()
	return total, (now-last >= int64(logInterval) || now < last-int64(logInterval)) && c.logged.CompareAndSwap(last, now)
}

// New returns the Checker of the node self.
func New(authorize func(Question) error, self transport.Identity, log *slog.Logger) *Checker {
	return &Checker{authorize: authorize, self: self, log: log}
}

// Self returns the identity of this node.
func (c *Checker) Self() transport.Identity { return c.self }

// Refusals returns how many requests were refused, for each of [Actions].
func (c *Checker) Refusals() (counts [len(Actions)]uint64) {
	for i := 0; c != nil && i < len(counts); i++ {
		counts[i] = c.refused[i].total.Load()
	}
	return counts
}

// ask returns Authorize's reason and false if it refuses. The error's own method may panic too.
func (c *Checker) ask(who transport.Identity, a permit.Access, site string) (reason string, ok bool) {
	defer func() {
		if p := recover(); p != nil {
			reason, ok = "Authorize panicked", false
			if total, due := c.panics.add(); due {
				c.log.Error("Authorize panicked, so the request is refused", "panic", display.Text(fmt.Sprint(p)), "total", total, "stack", string(debug.Stack()))
			}
		}
	}()
	err := c.authorize(Question{who.Name, who.Certificate, a.Action, a.Kind, a.Name, a.Prefix, site})
	if err == nil {
		return "", true
	}
	reason = err.Error()
	return reason[:min(len(reason), maxReason)], false
}

// Allows reports whether a node may do something to the cluster. It neither logs nor counts.
func (c *Checker) Allows(who transport.Identity, action permit.Action) bool {
	if c == nil {
		return true
	}
	_, ok := c.ask(who, permit.Access{Action: action, Kind: permit.Cluster}, "")
	return ok
}

// Cluster returns the refusal if a node may not do something to the cluster, and otherwise nil.
func (c *Checker) Cluster(who transport.Identity, action permit.Action) *outcome.DeniedError {
	return c.Check(who, "", permit.Access{Action: action, Kind: permit.Cluster})
}

// Check returns the first refusal, or nil. The accesses have the names that are stored. site is
// the site that will serve them, or "" for this cluster.
func (c *Checker) Check(who transport.Identity, site string, accesses ...permit.Access) *outcome.DeniedError {
	if c == nil {
		return nil
	}
	denied := c.first(who, site, accesses)
	if denied != nil {
		c.record(denied)
	}
	return denied
}

func (c *Checker) first(who transport.Identity, site string, accesses []permit.Access) *outcome.DeniedError {
	var buf [2]permit.Access
	for _, stored := range accesses {
		for _, a := range stored.AppendLogical(buf[:0]) {
			if reason, ok := c.ask(who, a, site); !ok {
				return &outcome.DeniedError{Node: who.Name, Action: a.Action, Kind: a.Kind, Name: a.Name, Prefix: a.Prefix, Site: site, Reason: reason}
			}
		}
	}
	return nil
}

// Request checks the names in what package permit has returned, but not the sessions.
func (c *Checker) Request(who transport.Identity, r permit.Request, err error) *outcome.DeniedError {
	switch {
	case c == nil || err == nil && r.Releases:
		return nil
	case err != nil:
		return c.Refuse(who, Unknown, err.Error())
	}
	return c.Check(who, "", r.Accesses...)
}

// Refuse logs, counts and returns a refusal that the caller has decided on.
func (c *Checker) Refuse(who transport.Identity, action permit.Action, reason string) *outcome.DeniedError {
	denied := &outcome.DeniedError{Node: who.Name, Action: action, Kind: permit.Cluster, Reason: reason}
	c.record(denied)
	return denied
}

func (c *Checker) record(e *outcome.DeniedError) {
	i := len(Actions) - 1
	for i > 0 && Actions[i] != e.Action {
		i--
	}
	total, due := c.refused[i].add()
	if !due {
		return
	}
	name := display.Name(e.Name)
	if e.Kind == permit.Once || e.Kind == permit.OnceKey { // whoever knows such a key may get its result
		name = "(hidden)"
	}
	c.log.Warn("permission denied", "peer", e.Node, "action", string(e.Action), "kind", string(e.Kind), "name", name, "prefix", e.Prefix,
		"site", display.Text(e.Site), "reason", display.Text(e.Reason), "total", total)
}

// Incoming is half of [transport.Gate].
func (c *Checker) Incoming(from transport.Identity, what string, req []byte) error {
	var denied *outcome.DeniedError
	if needs, err := permit.Call(what, req); err != nil {
		denied = c.Refuse(from, Unknown, what+": "+err.Error())
	} else if needs.Caller.Action != "" {
		denied = c.Check(from, "", needs.Caller)
	}
	if denied == nil {
		return nil
	}
	return errors.New(outcome.DeniedText(denied))
}

// Outgoing is the other half of [transport.Gate]. Its error is not ErrDenied, because the caller
// has lacked no permission and may ask another node.
func (c *Checker) Outgoing(to transport.Identity, what string, req []byte) error {
	needs, err := permit.Call(what, req)
	if err != nil || needs.Callee.Action == "" {
		return err
	}
	denied := c.first(to, "", []permit.Access{needs.Callee})
	if denied == nil {
		return nil
	}
	if denied.Action == permit.Vote { // queues try any node, so their refusals are no news
		c.record(denied)
	}
	return errors.New("not sent: " + denied.Error())
}

// Remote returns the refusal that a call was answered with, or nil.
func Remote(err error) *outcome.DeniedError {
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok && remote.Code == transport.Invalid {
		return outcome.ParseDenied(remote.Message)
	}
	return nil
}

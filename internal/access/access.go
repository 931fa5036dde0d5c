// Package access applies the user's Authorize function to what package permit says about a request.
// It logs and counts the refusals. On a node without Authorize, [Unchecked] takes its place.
package access

import (
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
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

	// Submits says that the access to a queue serves only to add tasks to it. Only policy files see it.
	Submits bool
}

// Unknown is the action of a refused request that package permit could not describe.
const Unknown permit.Action = "unknown"

// Actions lists the actions under which refusals are counted.
var Actions = [...]permit.Action{permit.Read, permit.Write, permit.Work, permit.Manage, permit.Monitor, permit.Backup, permit.Admin, permit.Vote, Unknown}

const (
	logInterval = 10 * time.Second // between two lines about one action
	maxReason   = 256              // bytes
)

// Checker asks Authorize. It is nil on a node without one.
type Checker interface {
	transport.Gate

	// Self returns the identity of this node.
	Self() transport.Identity
	// Refusals returns how many requests were refused, for each of [Actions].
	Refusals() [len(Actions)]uint64

	// Changed returns a channel that is closed when the policy next changes. Take it before the check
	// that it is to repeat.
	Changed() <-chan struct{}
	// Notify announces that the policy has changed.
	Notify()

	// Allows reports whether a node may do something to the cluster. It neither logs nor counts.
	Allows(who transport.Identity, action permit.Action) bool
	// Permits is Allows for an access to a name, with the site of Check.
	Permits(who transport.Identity, site string, a permit.Access) bool
	// Override reports whether a node may use the field that o describes, and logs and counts a refusal.
	Override(who transport.Identity, o *permit.Override) bool
	// Cluster returns the refusal if a node may not do something to the cluster, and otherwise nil.
	Cluster(who transport.Identity, action permit.Action) *consensus.DeniedError
	// Check returns the first refusal, or nil. The accesses have the names that are stored. site is
	// the site that will serve them, or "" for this cluster.
	Check(who transport.Identity, site string, accesses ...permit.Access) *consensus.DeniedError
	// Request checks the names in a description, but not the sessions. It refuses nil.
	Request(who transport.Identity, r *permit.Request) *consensus.DeniedError
	// RequestAt is Request with the site of Check.
	RequestAt(who transport.Identity, site string, r *permit.Request) *consensus.DeniedError
	// Refuse logs, counts and returns a refusal that the caller has decided on.
	Refuse(who transport.Identity, action permit.Action, reason string) *consensus.DeniedError

	// Command, Query and Watch describe a request, or return nil if package permit does not know it.
	Command(c command.Cmd, clusterVersion int) *permit.Request
	Query(q command.Query) *permit.Request
	Watch(topic command.Topic, name string) *permit.Request
}

type checker struct {
	authorize func(Question) error
	self      transport.Identity
	log       *slog.Logger
	refused   [len(Actions)]counter
	panics    counter
	changed   atomic.Pointer[chan struct{}]
}

type counter struct {
	total  atomic.Uint64
	logged throttle.Log
}

// add counts an event and reports whether to log it.
func (c *counter) add() (total uint64, due bool) {
	return c.total.Add(1), c.logged.Allow("", logInterval)
}

// New returns the Checker of the node self.
func New(authorize func(Question) error, self transport.Identity, log *slog.Logger) Checker {
	c := &checker{authorize: authorize, self: self, log: log}
	c.changed.Store(new(make(chan struct{})))
	return c
}

func (c *checker) Self() transport.Identity { return c.self }

func (c *checker) Refusals() [len(Actions)]uint64 { return totals(&c.refused) }

func totals(refused *[len(Actions)]counter) (counts [len(Actions)]uint64) {
	for i := range counts {
		counts[i] = refused[i].total.Load()
	}
	return counts
}

// indexOf returns the place in Actions under which an action is counted.
func indexOf(action permit.Action) int {
	return max(slices.Index(Actions[:], action), 0)
}

// ask returns Authorize's reason and false if it refuses. The error's own method may panic too.
func (c *checker) ask(who transport.Identity, a permit.Access, site string, submits bool) (reason string, ok bool) {
	defer func() {
		if p := recover(); p != nil {
			reason, ok = "Authorize panicked", false
			if total, due := c.panics.add(); due {
				c.log.Error("Authorize panicked, so the request is refused",
					"panic", display.Text(fmt.Sprint(p)), "total", total, "stack", string(debug.Stack()))
			}
		}
	}()
	err := c.authorize(Question{who.Name, who.Certificate, a.Action, a.Kind, a.Name, a.Prefix, site, submits})
	if err == nil {
		return "", true
	}
	reason = err.Error()
	return reason[:min(len(reason), maxReason)], false
}

func (c *checker) Allows(who transport.Identity, action permit.Action) bool {
	_, ok := c.ask(who, permit.Access{Action: action, Kind: permit.Cluster}, "", false)
	return ok
}

func (c *checker) Permits(who transport.Identity, site string, a permit.Access) bool {
	return c.first(who, site, false, a) == nil
}

func (c *checker) Override(who transport.Identity, o *permit.Override) bool {
	denied := c.first(who, "", false, o.Needs)
	if denied != nil && !o.Idle {
		denied.Reason += "; " + o.Field + " needs manage, so the request is served without it"
		c.record(denied)
	}
	return denied == nil
}

func (c *checker) Cluster(who transport.Identity, action permit.Action) *consensus.DeniedError {
	return c.Check(who, "", permit.Access{Action: action, Kind: permit.Cluster})
}

func (c *checker) Check(who transport.Identity, site string, accesses ...permit.Access) *consensus.DeniedError {
	return c.check(who, site, false, accesses...)
}

func (c *checker) check(who transport.Identity, site string, submits bool, accesses ...permit.Access) *consensus.DeniedError {
	denied := c.first(who, site, submits, accesses...)
	if denied != nil {
		c.record(denied)
	}
	return denied
}

func (c *checker) first(who transport.Identity, site string, submits bool, accesses ...permit.Access) *consensus.DeniedError {
	var buf [2]permit.Access
	for _, stored := range accesses {
		// The caller's own name comes last, and explains a refusal better than the reserved ones within it.
		for _, a := range slices.Backward(stored.AppendLogical(buf[:0])) {
			reason, ok := c.ask(who, a, site, submits && a.Action != permit.Work)
			if other, exists := a.Alternative(); !ok && exists {
				_, ok = c.ask(who, other, site, false)
			}
			if !ok {
				return &consensus.DeniedError{Node: who.Name, Action: a.Action, Kind: a.Kind, Name: a.Name, Prefix: a.Prefix, Site: site, Reason: reason}
			}
		}
	}
	return nil
}

func (c *checker) Request(who transport.Identity, r *permit.Request) *consensus.DeniedError {
	return c.RequestAt(who, "", r)
}

func (c *checker) RequestAt(who transport.Identity, site string, r *permit.Request) *consensus.DeniedError {
	switch {
	case r == nil:
		return c.Refuse(who, Unknown, permit.ErrUnknown.Error())
	case r.Releases:
		return nil
	}
	submits := r.Op == command.OpSubmit || r.Op == command.OpTxn || r.Op == command.OpQueue || r.Op == command.OpCloseGroup
	return c.check(who, site, submits, r.Accesses...)
}

func (*checker) Command(c command.Cmd, clusterVersion int) *permit.Request {
	r := known(permit.Decoded(&c, clusterVersion))
	if r != nil && c.Op == command.OpWant { // a worker that has lost its permission must be able to stop
		var want command.Want
		r.Releases = command.Decode(c.Body, &want) == nil && want.N == 0
	}
	return r
}

func (*checker) Query(q command.Query) *permit.Request { return known(permit.Query(&q)) }

func (*checker) Watch(topic command.Topic, name string) *permit.Request {
	return known(permit.Watch(topic, name))
}

func known(r permit.Request, err error) *permit.Request {
	if err != nil {
		return nil
	}
	return &r
}

func (c *checker) Refuse(who transport.Identity, action permit.Action, reason string) *consensus.DeniedError {
	denied := &consensus.DeniedError{Node: who.Name, Action: action, Kind: permit.Cluster, Reason: reason}
	c.record(denied)
	return denied
}

func (c *checker) record(e *consensus.DeniedError) {
	total, due := c.refused[indexOf(e.Action)].add()
	if !due {
		return
	}
	name := display.Name(e.Name)
	if e.Kind == permit.Once || e.Kind == permit.OnceKey { // whoever knows such a key may get its result
		name = permit.Hidden
	}
	c.log.Warn("permission denied", "peer", e.Node, "action", string(e.Action), "kind", string(e.Kind), "name", name, "prefix", e.Prefix,
		"site", display.Text(e.Site), "reason", display.Text(e.Reason), "total", total)
}

func (c *checker) Incoming(from transport.Identity, what string, req []byte) error {
	var denied *consensus.DeniedError
	if needs, err := permit.Call(what, req); err != nil {
		denied = c.Refuse(from, Unknown, what+": "+err.Error())
	} else if needs.Caller.Action != "" {
		// The origin of volatile tasks offers and recalls them.
		denied = c.check(from, "", needs.Exposes == permit.Nothing, needs.Caller)
	}
	if denied == nil {
		return nil
	}
	return errors.New(outcome.DeniedText(denied))
}

// Outgoing does not return ErrDenied, because the caller has lacked no permission and may ask
// another node.
func (c *checker) Outgoing(to transport.Identity, what string, req []byte) error {
	needs, err := permit.Call(what, req)
	if err != nil || needs.Callee.Action == "" {
		return err
	}
	denied := c.first(to, "", true, needs.Callee)
	if denied == nil {
		return nil
	}
	if denied.Action == permit.Vote { // queues try any node, so their refusals are no news
		c.record(denied)
	}
	return errors.New("not sent: " + denied.Error())
}

// Remote returns the refusal that a call was answered with, or nil.
func Remote(err error) *consensus.DeniedError {
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok && remote.Code == transport.Invalid {
		return outcome.ParseDenied(remote.Message)
	}
	return nil
}

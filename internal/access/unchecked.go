package access

import (
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/transport"
)

// Cluster is what an [Unchecked] knows about the cluster.
type Cluster struct {
	// Enforcer is [transport.Transport.Enforcer].
	Enforcer func(leader string) string
	// Raft returns the leader, or "", and the voters and standbys.
	Raft func() (leader string, members []string)
}

// Unchecked is the gate of a node without Authorize. Such a node cannot tell what a peer may do. So
// in a cluster with a policy it does not act for peers, who would get its permissions.
type Unchecked struct {
	self    string
	log     *slog.Logger
	cluster atomic.Pointer[Cluster]
	refused [len(Actions)]counter
	served  counter // streams that it has accepted as the leader
}

// NewUnchecked returns the gate of the node self. It lets everything pass until Watch is called.
func NewUnchecked(self string, log *slog.Logger) *Unchecked {
	return &Unchecked{self: self, log: log}
}

// Watch tells u where to learn about the cluster.
func (u *Unchecked) Watch(c Cluster) { u.cluster.Store(&c) }

// Refusals returns how many requests were refused, for each of [Actions].
func (u *Unchecked) Refusals() [len(Actions)]uint64 { return totals(&u.refused) }

// suspected returns the cluster if it may have a policy. It is cheap, unlike Cluster.Raft.
func (u *Unchecked) suspected() *Cluster {
	if c := u.cluster.Load(); c != nil && c.Enforcer("") != "" {
		return c
	}
	return nil
}

// atStake describes a call with a peer. It exposes nothing in a cluster without a policy, nor with a
// voter or standby, which is trusted with everything.
func (u *Unchecked) atStake(peer transport.Identity, what string, req []byte) (needs permit.Peer, enforcer, leader string) {
	c := u.suspected()
	if c == nil {
		return permit.Peer{}, "", ""
	}
	needs, _ = permit.Call(what, req)
	if needs.Exposes == permit.Nothing { // a handler refuses what is malformed
		return needs, "", ""
	}
	leader, members := c.Raft()
	if enforcer = c.Enforcer(leader); enforcer == "" || peer.Name == leader || slices.Contains(members, peer.Name) {
		return permit.Peer{}, "", ""
	}
	return needs, enforcer, leader
}

// Gateway returns why this node must not serve as a gateway, or nil. A nil u is a node with Authorize.
func (u *Unchecked) Gateway() error {
	if u == nil {
		return nil
	}
	if c := u.suspected(); c != nil {
		leader, _ := c.Raft()
		if enforcer := c.Enforcer(leader); enforcer != "" {
			return errors.New(u.reason(enforcer) + ", or run the gateway on a node that has it")
		}
	}
	return nil
}

func (u *Unchecked) reason(enforcer string) string {
	return "node " + u.self + " has no policy, and " + enforcer + " has one: give " + u.self + " the same Config.Authorize or --policy-file"
}

// Incoming implements [transport.Gate].
func (u *Unchecked) Incoming(from transport.Identity, what string, req []byte) error {
	needs, enforcer, leader := u.atStake(from, what, req)
	switch {
	case leader == u.self && (needs.Exposes == permit.Log || needs.Exposes == permit.State):
		// Refusing would stop the cluster while a policy is turned on or off.
		if _, due := u.served.add(); due {
			u.log.Error("this node leads without a policy, so no permission is checked", "fix", u.reason(enforcer)+", or transfer the leadership")
		}
	case needs.Exposes == permit.State:
		return u.refuse(from, what, permit.Access{Action: permit.Read, Kind: permit.Cluster}, enforcer)
	case needs.Exposes == permit.Tasks || needs.Exposes == permit.Results:
		return u.refuse(from, what, needs.Caller, enforcer)
	}
	return nil
}

// Outgoing implements [transport.Gate]. The node does not fetch tasks that it would run with its own
// permissions.
func (u *Unchecked) Outgoing(to transport.Identity, what string, req []byte) error {
	if needs, enforcer, _ := u.atStake(to, what, req); needs.Exposes == permit.Tasks {
		return errors.New("not sent: " + u.refuse(to, what, needs.Callee, enforcer).Error())
	}
	return nil
}

func (u *Unchecked) refuse(peer transport.Identity, what string, a permit.Access, enforcer string) error {
	if total, due := u.refused[indexOf(a.Action)].add(); due {
		u.log.Warn("this node does not act for a peer, because it cannot check the peer's permissions",
			"peer", peer.Name, "call", what, "fix", u.reason(enforcer), "total", total)
	}
	return errors.New(outcome.DeniedText(&consensus.DeniedError{Node: peer.Name, Action: a.Action, Kind: a.Kind, Name: a.Name, Reason: u.reason(enforcer)}))
}

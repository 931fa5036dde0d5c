// Package queuehost is what a node gives to a queue engine: the replicated task table, and the other members.
package queuehost

import (
	"context"
	"iter"
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// Ledger is what durable queues need of the consensus room.
type Ledger interface {
	// Open opens a session of its own, for claims.
	Open(ctx context.Context, ttl time.Duration) (Claimer, error)
	// Query reads the state, linearizably.
	Query(ctx context.Context, q *command.Query) (command.Result, error)
	// Do sends a command under the node's own session. It is applied at most once.
	Do(ctx context.Context, op command.Op, body command.Message) (command.Result, error)
	// DoOnce is Do for a call that its caller has named, beyond the session.
	DoOnce(ctx context.Context, once command.OnceKey, op command.Op, body command.Message) (command.Result, error)
	// Watch yields the events of a topic. The first one, of Kind 0, says that every later one will come.
	Watch(ctx context.Context, topic command.Topic, name string, from command.Rev) iter.Seq2[command.Event, error]
	// Unserved is the error of a call that has done nothing when its ctx ended, and says what was missing.
	Unserved(ctx context.Context) error
	// Own returns the session of Do, so that a queue can tell when its declared settings have ended with it.
	Own(ctx context.Context) (Claimer, error)
	// RequireVersion returns a *consensus.VersionError until the cluster has reached a version.
	RequireVersion(ctx context.Context, need int) error
}

// Claimer is a session that claims hang on.
type Claimer interface {
	ID() command.SessionID
	// Do sends a command under the session. It is applied at most once.
	Do(ctx context.Context, op command.Op, body command.Message) (command.Result, error)
	// Events registers who is told of assignments and cancellations, and by an event
	// of Kind 0 that some may have been missed. fn does not block.
	Events(fn func(command.Event))
	// Context ends when the session has ended for its owner, before anybody else can be given its claims.
	Context() context.Context
	// Valid reports whether the session has not ended for its owner. It does no I/O, and is
	// false before Context has ended when the machine wakes up from a suspend.
	Valid() bool
	// Close ends the session; the ledger has its claims back at once.
	Close(ctx context.Context) error
}

// Peers is what stealing needs of the membership and transport rooms.
type Peers interface {
	// Self returns the name of this node.
	Self() string
	// List returns the members; this node may be among them.
	List() []Peer
	// Call calls a method of another node.
	Call(ctx context.Context, to, method string, req []byte) ([]byte, error)
	// Answer says who answers a method of this node.
	Answer(method string, h func(ctx context.Context, from string, boot uint64, req []byte) ([]byte, error))
	// Gossip has a few bytes of this node, at most 256, travel with membership's own messages, and says who
	// hears those of others. Neither function blocks. They may be lost, and come in no order.
	Gossip(tell func() []byte, hear func(from string, rumour []byte))
	// Changed is closed at the next change of List.
	Changed() <-chan struct{}
}

// Peer is a member, as far as stealing is concerned.
type Peer struct {
	Name  string
	Boot  uint64 // grows with every start of the node
	Zone  string
	Alive bool // not declared dead
}

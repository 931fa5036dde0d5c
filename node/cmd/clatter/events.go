package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
)

func init() { register(eventsCommand) }

func eventsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "events",
		Short: "Follow changes of members and of the leader",
		Long: `Follow changes of members and of the leader until interrupted. It needs no quorum.

Each live member is first listed as "present". The other kinds are joined, updated,
leaving, left, failed, restarted, leader, and no_leader when the leader has failed
or stepped down. With -o json each event is one line.`,
		GroupID: groupInspect,
		Args:    cobra.NoArgs,
		RunE: a.observing(func(ctx context.Context, n *node.Node, _ []string) error {
			ctx, stop := context.WithCancelCause(ctx)
			events := make(chan clusterEvent)
			send := func(e clusterEvent) {
				e.Time = time.Now()
				select {
				case events <- e:
				case <-ctx.Done():
				}
			}
			var followers sync.WaitGroup
			defer followers.Wait()
			defer stop(nil)
			followers.Go(func() {
				stop(followMembers(ctx, n, send, func() { followers.Go(func() { a.followLeader(ctx, send) }) }))
			})
			for {
				select {
				case e := <-events:
					if err := a.printLine(e, "%s", e); err != nil && !interrupted(ctx) {
						return err
					}
				case <-ctx.Done():
					if interrupted(ctx) {
						return nil
					}
					return context.Cause(ctx)
				}
			}
		}),
	}
}

// Kinds of events about the leader.
const (
	kindLeader   = "leader"
	kindNoLeader = "no_leader" // Node and Term are those of the last leader
)

// clusterEvent is a line of "clatter events".
type clusterEvent struct {
	Time   time.Time          `json:"time"`
	Kind   string             `json:"kind"`
	Node   string             `json:"node"`
	Term   uint64             `json:"term,omitempty"`   // of a leader
	Member *membership.Member `json:"member,omitempty"` // for the other kinds
}

func (e clusterEvent) String() string {
	detail := fmt.Sprint("term ", e.Term)
	if e.Kind == kindNoLeader {
		detail = "was the leader in " + detail
	}
	if e.Member != nil {
		detail = e.Member.Addr
		if e.Member.Voter {
			detail += ", voter"
		}
	}
	return fmt.Sprintf("%s  %-9s  %s (%s)", e.Time.Format(time.RFC3339), e.Kind, e.Node, detail)
}

// followMembers sends the members, calls listed, and then sends their changes.
func followMembers(ctx context.Context, n *node.Node, send func(clusterEvent), listed func()) error {
	synced := false
	for e, err := range n.Events(ctx) {
		switch {
		case err != nil:
			return err
		case e.Kind == membership.Synced && !synced:
			synced = true
			listed()
		case e.Kind == membership.Synced || e.Kind == membership.Resync:
		case !synced:
			send(clusterEvent{Kind: "present", Node: e.Member.Name, Member: &e.Member})
		default:
			send(clusterEvent{Kind: e.Kind.String(), Node: e.Member.Name, Member: &e.Member})
		}
	}
	return nil
}

// followLeader sends an event whenever the members' announcements show a new leader, or none.
func (a *app) followLeader(ctx context.Context, send func(clusterEvent)) {
	var last clusterEvent
	for ctx.Err() == nil {
		changed := a.members.Changed()
		if e := leadership(last, a.members.Peers()); e != last {
			last = e
			send(e)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// leadership returns the event that describes who leads, given the last one. Leaders of earlier
// terms do not count.
func leadership(last clusterEvent, peers []membership.Peer) clusterEvent {
	e := last
	if e.Kind == kindLeader {
		e.Kind = kindNoLeader
	}
	for _, p := range peers {
		if p.Note.Leader && p.Note.Term >= e.Term && p.State != membership.StateFailed {
			e = clusterEvent{Kind: kindLeader, Node: p.Name, Term: p.Note.Term}
		}
	}
	return e
}

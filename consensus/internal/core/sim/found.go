package sim

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/core/founding"
	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
)

// founder is a node before it has a log: it takes part in the founding.
type founder struct {
	state founding.State  // on disk before each answer leaves
	high  founding.Ballot // the highest that was heard of
	round *founding.Round // lost in a crash
}

func (w *world) identity(at int) founding.Identity {
	return founding.Identity{ID: uint64(at + 1), Name: fmt.Sprint("n", at), Addr: fmt.Sprint("h", at), Durable: true}
}

// founded is the machine before the first entry.
func (w *world) founded() *machine.Machine {
	m := machine.New()
	var first []command.Seat
	for _, v := range w.check.genesis.Voters {
		first = append(first, command.Seat{ID: v.ID, Name: v.Name, Zone: v.Zone, Durable: v.Durable})
	}
	m.Found(first)
	return m
}

// conf is the first configuration.
func (w *world) conf() *raftpb.ConfState {
	conf := &raftpb.ConfState{AutoLeave: new(false)}
	for _, v := range w.check.genesis.Voters {
		conf.Voters = append(conf.Voters, v.ID)
	}
	return conf
}

// rules are the same on all nodes but for who they are: other ones must not found together at all.
func (n *node) rules() *founding.Rules {
	size, voters := len(n.w.nodes), len(n.w.nodes)
	if s := n.w.seats; s != nil {
		voters = s.set.Voters
	}
	return &founding.Rules{Cluster: "sim", SeedsListed: true, Expect: size, Voters: voters, Self: n.w.identity(n.at)}
}

// found proposes now and then until the genesis is known here. Several do at once,
// and each may forget its round and start over.
func (n *node) found() {
	if n.genesis != nil {
		return
	}
	if n.w.chance(5) {
		n.founder.round = nil // crashed and came back
	}
	f := &n.founder
	f.round = founding.Begin(n.rules(), f.state, f.high, n.w.rnd.Uint64())
	p := f.round.Prepare()
	n.w.note("prepare", n.at, p.Ballot.Round, 0)
	for _, o := range n.w.nodes {
		n.w.net.send(n.at, o.at, ofFounding, func() {
			var r founding.Reply
			o.founder.state, r = o.founder.state.OnPrepare(o.rules(), p)
			n.w.net.send(o.at, n.at, ofFounding, func() { n.promised(r) })
		})
	}
	n.w.after(n.w.between(10*millisecond, 120*millisecond), n.found)
}

// promised counts a promise, and sends the second phase with the last one that was
// missing. Promises and votes are kept through every crash, rounds are not: only the
// former are what F1 rests on.
func (n *node) promised(r founding.Reply) {
	f := &n.founder
	if n.learn(r) || f.round == nil {
		return
	}
	a := f.round.OnPromise(r)
	if a == nil {
		return
	}
	for _, o := range n.w.nodes {
		n.w.net.send(n.at, o.at, ofFounding, func() {
			var r founding.Reply
			o.founder.state, r = o.founder.state.OnAccept(o.rules(), *a)
			n.w.net.send(o.at, n.at, ofFounding, func() { n.voted(r) })
		})
	}
}

func (n *node) voted(r founding.Reply) {
	if n.learn(r) || n.founder.round == nil {
		return
	}
	if g := n.founder.round.OnVote(r); g != nil {
		n.decide(g)
	}
}

// learn takes what a reply says besides its answer.
func (n *node) learn(r founding.Reply) (decided bool) {
	if r.Decided != nil {
		n.decide(r.Decided)
	}
	if n.founder.high.Round < r.Promised.Round {
		n.founder.high = r.Promised
	}
	return n.genesis != nil
}

// decide makes the node a voter of the cluster, if it is not one yet.
func (n *node) decide(g *founding.Genesis) {
	n.w.check.founded(g)
	if n.genesis != nil || n.w.err != nil {
		return
	}
	state, err := n.founder.state.OnDecided(g)
	if err != nil {
		n.w.fail("F1: node %d: %w", n.id, err)
		return
	}
	n.founder.state, n.genesis = state, g
	n.w.note("founded", n.at, g.Nonce, g.Founder)
	if n.blank = !g.Has(n.id); !n.blank {
		n.join()
	}
}

// join makes the log of a member of a cluster that was just founded, as soon as
// there is room, and starts it.
func (n *node) join() {
	var full *wal.FullError
	err := n.create()
	if errors.As(err, &full) {
		n.w.stats.Full++
		n.w.after(second, n.join)
		return
	}
	if err != nil {
		n.w.fail("node %d makes its log: %w", n.id, err)
		return
	}
	n.start()
	if n.up() && n.genesis.Founder == n.id {
		n.rep.Campaign()
	}
}

package voter

import (
	"context"
	"sync"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/transport"
)

// peers are the other members of the raft group as this replica has met them. Senders
// to one are made when the first message for it is due, since the group changes while
// it runs, and a replica that lags knows its members only from what they send.
type peers struct {
	mu    sync.Mutex // guards what follows
	byID  map[uint64]*peer
	names map[uint64]string // who goes by a raft id: the seats say so, or a certificate
	boots map[uint64]uint64 // the highest seen of a raft id
	ended bool
}

func newPeers() peers {
	return peers{byID: map[uint64]*peer{}, names: map[uint64]string{}, boots: map[uint64]uint64{}}
}

// name returns who goes by a raft id, or "".
func (p *peers) name(id uint64) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.names[id]
}

// seated learns the names of the seats.
func (p *peers) seated(seats []command.Seat) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range seats {
		p.names[s.ID] = s.Name
	}
}

// admit reports whether a node may speak for a raft id, and remembers that it does. The
// committed seats are no condition: a replica that lags must take the votes and the
// entries of members that it has not heard of, or else the lawful majority may be
// locked out (protocol 29). A lower boot is an earlier process of that directory, or of a copy
// of it, which lives on beside the later one.
//
// A directory that was put back to an older state while nobody ran on it cannot be told from one
// that was away: boots follow the clock, and its next one is higher than all before.
func (p *peers) admit(id uint64, from transport.Peer) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	name, known := p.names[id]
	if known && name != from.Name || from.Boot < p.boots[id] || p.ended {
		return false
	}
	p.names[id], p.boots[id] = from.Name, from.Boot
	return true
}

// drop ends the senders to members that have left the group, and forgets their names: a message for
// one of them that is late would begin new ones, which nobody would end.
func (p *peers) drop(ids ...uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range ids {
		delete(p.names, id)
		if one := p.byID[id]; one != nil {
			one.cancel()
			delete(p.byID, id)
		}
	}
}

// end lets no sender begin any more.
func (p *peers) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = true
}

// peer returns the senders to a member, or nil while nobody knows who that is.
func (v *Voter) peer(id uint64) *peer {
	p := &v.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	one := p.byID[id]
	if one != nil || p.ended || p.names[id] == "" || id == v.id {
		return one
	}
	one = v.newPeer(id, p.names[id])
	ctx, cancel := context.WithCancel(v.ctx)
	one.cancel = cancel
	p.byID[id] = one
	// Until the member leaves the group: while it is down they sleep.
	for _, run := range []func(context.Context){one.ctl.run, one.log.run, one.bulk.run} {
		v.spawn(func(context.Context) { run(ctx) })
	}
	return one
}

// regroup takes a new configuration of the group: senders to those who left end.
func (v *Voter) regroup(conf *raftpb.ConfState) {
	was := v.conf.Swap(conf)
	var left []uint64
	for _, id := range members(was) {
		if !isMember(conf, id) {
			left = append(left, id)
		}
	}
	v.peers.drop(left...)
	v.pilotBell.Notify()
	v.host.Wake()
}

// members returns all that belong to a configuration, some of them twice.
func members(c *raftpb.ConfState) (all []uint64) {
	for _, some := range [][]uint64{c.GetVoters(), c.GetVotersOutgoing(), c.GetLearners(), c.GetLearnersNext()} {
		all = append(all, some...)
	}
	return all
}

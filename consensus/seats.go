package consensus

import (
	"context"
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/founding"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/transport"
)

const (
	methodInvite = "seats/invite" // genesis hash, raft id: follow the log under that id
	// methodSeated takes genesis hash and raft id, and answers what the group
	// knows of it, and all seats.
	methodSeated = "seats/seated"
)

// First byte of the answer to methodSeated; an encoded SeatRecord with all seats follows.
const (
	seatUnknown byte = iota // not here, or not yet
	seatHeld
	seatLost // for ever: the id is never used again
)

// firstSeats are those of the genesis, with which every machine of the cluster begins.
func firstSeats(g *founding.Genesis) []machine.Seat {
	var first []machine.Seat
	for _, v := range g.Voters {
		first = append(first, machine.Seat{ID: v.ID, Name: v.Name, Zone: v.Zone, Durable: v.Durable})
	}
	return first
}

func isMember(c *raftpb.ConfState, id uint64) bool { return slices.Contains(members(c), id) }

// votes reports whether this replica counts in a quorum, as far as it has applied.
func (v *voter) votes() bool {
	c := v.conf.Load()
	return slices.Contains(c.GetVoters(), v.id) || slices.Contains(c.GetVotersOutgoing(), v.id)
}

// readSeats publishes the machine's cluster version, and its seats if they have changed. anyhow
// forces that after the machine was replaced. The applier calls it with the machine locked.
func (v *voter) readSeats(anyhow bool) {
	v.host.LearnVersion(v.machine.Version())
	if was := v.seats.Load(); anyhow || was.change != v.machine.LastChange() {
		now := &seating{change: v.machine.LastChange(), all: v.machine.Seats()}
		v.peers.seated(now.all)
		v.seats.Store(now)
	}
}

// admits reports whether a node may speak for a raft id here: not for one that was
// removed, and not for another node's.
func (v *voter) admits(id uint64, from transport.Peer) bool {
	v.mu.RLock()
	removed := v.machine.Removed(id)
	v.mu.RUnlock()
	if !removed && id != v.id && v.peers.admit(id, from) {
		return true
	}
	// Who lost its seat while it was away learns that by asking, and a replica that ends admits
	// nobody: neither is a fault.
	if !removed && v.ctx.Err() == nil {
		v.cfg.Logger.Warn("consensus: a node is refused: it speaks for a raft id that another node or a later start of it has", "peer", from.Name, "id", id)
	}
	return false
}

// seating is what the machine said of the seats last.
type seating struct {
	change uint64 // machine.LastChange
	all    []machine.Seat
}

// named returns the names of seats, in the order of their raft ids.
func (s *seating) named(voters bool) (names []string) {
	for _, one := range s.all {
		if one.Voter == voters {
			names = append(names, one.Name)
		}
	}
	return names
}

// halves returns who votes: one list, or two while voters are replaced. Until the second
// step of such a change a majority of each is needed, so the dead voter that is replaced
// still counts (Ongaro 2014, 4.3).
func (v *voter) halves() [][]string {
	c, seats := v.conf.Load(), v.seats.Load()
	halves := [][]string{seats.called(c.GetVoters())}
	if old := c.GetVotersOutgoing(); len(old) > 0 {
		names := seats.called(old)
		// A successor of the same name does not count in the place of its predecessor.
		for i, name := range names {
			if slices.Contains(halves[0], name) && slices.ContainsFunc(seats.all, func(s machine.Seat) bool { return s.Name == name && !s.Voter && slices.Contains(old, s.ID) }) {
				names[i] = ""
			}
		}
		halves = append(halves, names)
	}
	return halves
}

// called returns the names of these raft ids, in the order of the ids.
func (s *seating) called(ids []uint64) (names []string) {
	for _, one := range s.all {
		if slices.Contains(ids, one.ID) {
			names = append(names, one.Name)
		}
	}
	return names
}

func appendSeatRequest(h [hashBytes]byte, id uint64) []byte {
	return binary.BigEndian.AppendUint64(h[:], id)
}

func readSeatRequest(h [hashBytes]byte, req []byte) (id uint64, err error) {
	if len(req) != len(h)+8 || [hashBytes]byte(req) != h || h == [hashBytes]byte{} {
		return 0, &transport.RemoteError{Code: transport.Invalid, Message: "it is about another cluster, or not formed here"}
	}
	return binary.BigEndian.Uint64(req[len(h):]), nil
}

// answerSeated says what this node's replica has applied about a raft id.
func (srv *server) answerSeated(_ context.Context, _ transport.Peer, req []byte) ([]byte, error) {
	id, err := readSeatRequest(srv.host.Hash(), req)
	if err != nil {
		return nil, err
	}
	v := srv.host.Replica()
	if v == nil {
		return []byte{seatUnknown}, nil
	}
	return appendSeated(nil, v.knows(id), v.seats.Load()), nil
}

func appendSeated(b []byte, knows byte, s *seating) []byte {
	return machine.Append(append(b, knows), &machine.SeatRecord{Change: s.change, Seats: s.all})
}

// readSeated reads an answer to methodSeated. One of a node without a replica names no
// seats.
func readSeated(b []byte) (knows byte, s *seating, err error) {
	var all machine.SeatRecord
	if len(b) == 0 {
		return seatUnknown, nil, errMalformed
	}
	if err := machine.Decode(b[1:], &all); err != nil {
		return seatUnknown, nil, err
	}
	return b[0], &seating{change: all.Change, all: all.Seats}, nil
}

// knows says what became of a raft id, as far as this replica has applied. Only seatLost is certain
// for ever: not to know an id may mean that its seat is still to come.
func (v *voter) knows(id uint64) byte {
	v.mu.RLock()
	defer v.mu.RUnlock()
	switch {
	case v.machine.Removed(id):
		return seatLost
	case slices.ContainsFunc(v.seats.Load().all, func(s machine.Seat) bool { return s.ID == id }):
		return seatHeld
	}
	return seatUnknown
}

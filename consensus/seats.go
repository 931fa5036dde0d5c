package consensus

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/founding"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/transport"
)

const (
	methodInvite = "seats/invite" // genesis hash, raft id: follow the log under that id
	// methodSeated takes genesis hash and raft id, and answers what the group
	// knows of it, and all seats.
	methodSeated = "seats/seated"

	askSeated = time.Second // a replica that hears nothing for so long asks whether it was removed
	// askGroup times askSeated is between two questions of a node outside the
	// group about who sits where.
	askGroup = 5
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

// member returns this node's replica if that has seen its own seat, else nil: before,
// it may lack nearly all of the log, and reads are better made elsewhere.
func (e *Engine) member() *voter {
	if v := e.replica(); v != nil && isMember(v.conf.Load(), v.id) {
		return v
	}
	return nil
}

// readSeats publishes the machine's cluster version, and its seats if they have changed. anyhow
// forces that after the machine was replaced. The applier calls it with the machine locked.
func (v *voter) readSeats(anyhow bool) {
	v.engine.learnVersion(v.machine.Version())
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
		v.engine.cfg.Logger.Warn("consensus: a node is refused: it speaks for a raft id that another node or a later start of it has", "peer", from.Name, "id", id)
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

// voterNames returns who votes: as this node's replica knows, else as a voter has told,
// before that those of the founding; with those who say so by gossip.
func (e *Engine) voterNames() []string {
	if v := e.member(); v != nil {
		c := v.conf.Load()
		return v.seats.Load().called(slices.Concat(c.GetVoters(), c.GetVotersOutgoing()))
	}
	known := e.told.Load()
	if g := e.founder.genesis(); known == nil && g != nil {
		known = &seating{all: firstSeats(g)}
		for i := range known.all {
			known.all[i].Voter = true
		}
	}
	if known == nil {
		return nil
	}
	names := known.named(true)
	// The votes may have changed hands since somebody told this node. Who says that it
	// votes is worth a question.
	for _, n := range e.seenVoters() {
		if !slices.Contains(names, n) {
			names = append(names, n)
		}
	}
	return names
}

// standbyNames returns who follows the log without a vote.
func (e *Engine) standbyNames() []string {
	if v := e.member(); v != nil {
		return v.seats.Load().called(v.conf.Load().GetLearners())
	}
	if told := e.told.Load(); told != nil {
		return told.named(false)
	}
	return nil
}

// seenVoters returns the living peers that say by gossip that they vote, by raft id.
func (e *Engine) seenVoters() (names []string) {
	cluster := clusterTag(e.hash())
	seen := slices.DeleteFunc(e.cfg.Roster.Peers(), func(p Peer) bool {
		return p.Phase != PhaseFormed || p.Cluster != cluster || !p.Voter || p.Dead
	})
	slices.SortFunc(seen, func(a, b Peer) int { return cmp.Compare(a.RaftID, b.RaftID) })
	for _, p := range seen {
		names = append(names, p.Name)
	}
	return names
}

func (e *Engine) handleSeats(t *transport.Transport) {
	t.Answer(methodInvite, e.answerInvite)
	t.Answer(methodSeated, e.answerSeated)
	t.Answer(methodLeave, e.answerLeave)
	t.Answer(methodDepart, e.answerDepart)
	t.Answer(methodOrder, e.answerOrder)
}

func (e *Engine) seatRequest(id uint64) []byte { return appendSeatRequest(e.hash(), id) }

func appendSeatRequest(h [hashBytes]byte, id uint64) []byte {
	return binary.BigEndian.AppendUint64(h[:], id)
}

// seatRequested reads what seatRequest wrote, and refuses it from another cluster.
func (e *Engine) seatRequested(req []byte) (id uint64, err error) {
	return readSeatRequest(e.hash(), req)
}

func readSeatRequest(h [hashBytes]byte, req []byte) (id uint64, err error) {
	if len(req) != len(h)+8 || [hashBytes]byte(req) != h || h == [hashBytes]byte{} {
		return 0, &transport.RemoteError{Code: transport.Invalid, Message: "it is about another cluster, or not formed here"}
	}
	return binary.BigEndian.Uint64(req[len(h):]), nil
}

// answerInvite begins to follow the log, as the leader asks once this node has its seat.
func (e *Engine) answerInvite(_ context.Context, from transport.Peer, req []byte) ([]byte, error) {
	id, err := e.seatRequested(req)
	if err != nil {
		return nil, err
	}
	if id != e.founder.identity().RaftID || e.cfg.NonVoter {
		return nil, &transport.RemoteError{Code: transport.Invalid, Message: fmt.Sprintf("%s does not go by %x or does not want to vote", e.cfg.Name, id)}
	}
	if e.departure.active() {
		return nil, &transport.RemoteError{Code: transport.Unavailable, Message: e.cfg.Name + " is leaving"}
	}
	already := e.replica() != nil // the leader asks until it hears the replica
	if err := e.enterAs(id); err != nil {
		return nil, err
	}
	if !already {
		e.cfg.Logger.Info("consensus: this node follows the log", "invited by", from.Name)
	}
	return nil, nil
}

// answerSeated says what this node's replica has applied about a raft id.
func (e *Engine) answerSeated(_ context.Context, _ transport.Peer, req []byte) ([]byte, error) {
	id, err := e.seatRequested(req)
	if err != nil {
		return nil, err
	}
	v := e.replica()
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

// mind looks after this node's own seat until ctx ends. A replica that was removed
// hears nothing any more, and nobody can tell it by the log: it asks. The directory
// then gets a new raft id and is a newcomer (protocol 29).
func (e *Engine) mind(ctx context.Context) {
	ticker := time.NewTicker(askSeated)
	defer ticker.Stop()
	asked := 0
	var strangers []string
	for turn := 0; ; turn++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		strangers = e.warnOfStrangers(strangers)
		v := e.replica()
		if v == nil {
			if turn%askGroup == 0 {
				asked++
				e.askSeats(ctx, e.founder.identity().RaftID, asked)
			}
			continue
		}
		lost := v.knows(v.id) == seatLost
		// No leader for a second. There may be none, or this replica may have been removed.
		if !v.heard.Swap(false) && v.office() == nil {
			asked++
			lost = e.askSeats(ctx, v.id, asked) == seatLost || lost
		}
		// A leaving node keeps its log: it may be needed for a recovery.
		if lost && !e.departure.active() {
			if err := e.retire(ctx, v); err != nil {
				e.fail(fmt.Errorf("give the seat up: %w", err))
			}
		}
	}
}

// askSeats asks one voter, another one each turn, what became of a raft id and who sits
// where.
func (e *Engine) askSeats(ctx context.Context, id uint64, turn int) byte {
	names := slices.DeleteFunc(append(e.seenVoters(), e.voterNames()...), func(n string) bool { return n == e.cfg.Name })
	if len(names) == 0 {
		return seatUnknown
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	b, err := e.cfg.Transport.Call(ctx, names[turn%len(names)], methodSeated, e.seatRequest(id))
	knows, all, bad := readSeated(b)
	if err != nil || bad != nil || len(all.all) == 0 {
		return seatUnknown
	}
	e.told.Store(all)
	return knows
}

// retire ends a replica that lost its seat, and gives the directory a new raft id. The
// new one is on disk before the old log goes: a crash in between leaves a log that is
// not of this id, and is dropped when the next one is made.
func (e *Engine) retire(ctx context.Context, v *voter) error {
	e.entry.Lock()
	defer e.entry.Unlock()
	e.mu.Lock()
	if e.voter != v || e.ctx.Err() != nil {
		e.mu.Unlock()
		return nil
	}
	e.voter = nil
	e.broadcast()
	e.mu.Unlock()
	e.cfg.Logger.Info("consensus: the group has removed this node's replica, which comes back as a newcomer", "id", v.id)
	// No more than a warning, because the log goes in any case.
	if err := v.stop(); err != nil {
		e.cfg.Logger.Warn("consensus: the log of the removed replica", "err", err)
	}
	err := e.founder.renew()
	for vfs.IsFull(err) {
		e.waitsForSpace("the new identity", err)
		if pause(ctx, time.Second) != nil {
			return nil // the next start asks again
		}
		err = e.founder.renew()
	}
	if err != nil {
		return err
	}
	if err := e.store.dropLog(); err != nil {
		return err
	}
	// live then tells gossip of the new id, by which the leader finds a newcomer.
	e.wake()
	return nil
}

package voter

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/voters"
	"github.com/clatter-go/clatter/transport"
)

// MethodShortfall takes an ID request, flags, and the caller's Voters and Standbys. The leader
// answers flags and the reason of a voters.Shortfall.
const MethodShortfall = "seats/shortfall"

// arrivalMemory is how long the leader counts a node that has asked it and that gossip does not show.
const arrivalMemory = 5 * time.Second

// Flags of MethodShortfall.
const (
	arrivalDurable = 1 << iota
	arrivalNonVoter
	arrivalFresh
	arrivalWasStandby
	shortfallCertain
)

// arrivals are the nodes that have asked this leader lately. Nodes that start together ask before
// gossip shows them, and each would otherwise seem too few for more voters.
type arrivals struct {
	mu    sync.Mutex
	asked map[voters.Node]time.Time
}

// note records n, and adds to view the recent arrivals that it lacks.
func (a *arrivals) note(n voters.Node, view *voters.View) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.asked == nil {
		a.asked = map[voters.Node]time.Time{}
	}
	a.asked[n] = time.Now()
	for other, at := range a.asked {
		if time.Since(at) > arrivalMemory || slices.ContainsFunc(view.Nodes, func(o voters.Node) bool { return o.ID == other.ID }) {
			delete(a.asked, other)
			continue
		}
		view.Nodes = slices.DeleteFunc(view.Nodes, func(o voters.Node) bool { return o.Name == other.Name })
		view.Nodes = append(view.Nodes, other)
	}
}

func bit(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

// AnswerShortfall answers MethodShortfall.
func (srv *Server) AnswerShortfall(ctx context.Context, from transport.Peer, req []byte) ([]byte, error) {
	size := min(len(req), protocol.HashSize+8)
	v, _, _, err := srv.leading(req[:size])
	if err != nil {
		return nil, err
	}
	p := protocol.Parser{Rest: req[size:]}
	flags, wantVoters, wantStandbys := p.Uvarint(), p.Uvarint(), p.Uvarint()
	if p.Bad {
		return nil, &transport.RemoteError{Code: transport.Invalid, Message: "the request is malformed"}
	}
	a := voters.Arrival{
		Node: voters.Node{
			ID: binary.BigEndian.Uint64(req[protocol.HashSize:]), Name: from.Name, Alive: true,
			Durable: flags&arrivalDurable != 0, NonVoter: flags&arrivalNonVoter != 0 || !srv.mayVote(ctx),
		},
		Fresh: flags&arrivalFresh != 0, WasStandby: flags&arrivalWasStandby != 0, Voters: int(wantVoters), Standbys: int(wantStandbys),
	}
	view, _ := v.outlook()
	srv.arrivals.note(a.Node, view)
	short := view.Shortfall(a)
	// Raft counts a voter as active for an election timeout after its death.
	if short.Why == "" && a.Fresh && !a.NonVoter {
		silent := srv.silentVoters(ctx, v.seats.Load().All)
		for i := range view.Seats {
			view.Seats[i].Active = view.Seats[i].Active && !slices.Contains(silent, view.Seats[i].ID)
		}
		short = view.Shortfall(a)
	}
	return append([]byte{bit(short.Certain, shortfallCertain) | bit(short.WasStandby, arrivalWasStandby)}, short.Why...), nil
}

// silentVoters returns the raft ids of the other voters whose nodes do not answer a request.
func (srv *Server) silentVoters(ctx context.Context, seats []command.Seat) []uint64 {
	ctx, cancel := context.WithTimeout(ctx, lag.Stretch(srv.cfg.Transport, protocol.RequestTimeout*3/4))
	defer cancel()
	silent, hash := make([]uint64, len(seats)), srv.host.Hash()
	var wg sync.WaitGroup
	for i, s := range seats {
		if s.Voter && s.Name != srv.cfg.Name {
			wg.Go(func() {
				if _, err := srv.cfg.Transport.Call(ctx, s.Name, protocol.MethodLeader, hash[:]); err != nil {
					silent[i] = s.ID
				}
			})
		}
	}
	wg.Wait()
	return silent
}

// ShortfallRequest encodes a request of MethodShortfall.
func ShortfallRequest(hash [protocol.HashSize]byte, a voters.Arrival) []byte {
	flags := bit(a.Durable, arrivalDurable) | bit(a.NonVoter, arrivalNonVoter) | bit(a.Fresh, arrivalFresh) | bit(a.WasStandby, arrivalWasStandby)
	req := AppendIDRequest(hash, a.ID)
	for _, n := range []int{int(flags), a.Voters, a.Standbys} {
		req = binary.AppendUvarint(req, uint64(n))
	}
	return req
}

// ReadShortfall decodes an answer to MethodShortfall, which must not be empty.
func ReadShortfall(b []byte) voters.Shortfall {
	return voters.Shortfall{Why: display.Text(string(b[1:])), Certain: b[0]&shortfallCertain != 0, WasStandby: b[0]&arrivalWasStandby != 0}
}

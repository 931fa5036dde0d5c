package engine

import (
	"slices"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/internal/command"
)

// hideSuperseded moves voters and standbys from the lists of s to s.Superseded if their name belongs
// to a node with another raft id. That node came back without the log, and is not the same member.
func (e *Engine) hideSuperseded(s *Status) {
	running := map[string]config.Announcement{}
	for _, p := range e.cfg.Roster.Peers() {
		if !p.Dead && p.RaftID != 0 {
			running[p.Name] = p.Announcement
		}
	}
	member := e.member()
	running[e.cfg.Name] = config.Announcement{RaftID: e.founder.Identity().RaftID, Voter: member != nil && member.Votes()}

	seats := e.knownSeats()
	if seats == nil {
		seats = e.voterSeats()
	}

	for _, seat := range seats {
		now, runs := running[seat.Name]
		// Without a replica, the seats may be older than what gossip says.
		if !runs || now.RaftID == seat.ID || (member == nil && now.Voter) {
			continue
		}

		// A voter that is being replaced is in Voters until the change has ended.
		for _, names := range []*[]string{&s.Voters, &s.Standbys} {
			own := slices.ContainsFunc(seats, func(o command.Seat) bool { return o.ID == now.RaftID && o.Voter == (names == &s.Voters) })
			i := slices.Index(*names, seat.Name)
			if i >= 0 && (!own || slices.Contains((*names)[i+1:], seat.Name)) {
				*names = slices.Delete(*names, i, i+1)
				s.Superseded = append(s.Superseded, seat.Name)
				break
			}
		}
	}
}

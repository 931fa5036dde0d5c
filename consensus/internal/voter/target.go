package voter

import (
	"slices"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/core/voters"
)

// targetVoters returns the number of voters that the members in view ask for. Members that stay and
// may vote count, if they set Config.Voters. A voter that does not set it keeps the result from
// falling below the default.
func (v *Voter) targetVoters(view *voters.View) int {
	counts := map[uint64]bool{}
	for _, n := range view.Nodes {
		counts[n.ID] = n.ID == view.Self || (n.Alive && !n.Leaving && !n.NonVoter)
	}
	var settings []voters.Setting
	floor := 1
	add := func(id, boot uint64, setting int) {
		switch {
		case !counts[id]:
		case setting%2 == 1:
			settings = append(settings, voters.Setting{Voters: setting, Boot: boot})
		case slices.ContainsFunc(view.Seats, func(s voters.Seat) bool { return s.ID == id && s.Voter }):
			floor = config.DefaultVoters
		}
	}
	add(view.Self, v.cfg.Boot, v.votersSetting)
	for _, p := range v.cfg.Roster.Peers() {
		add(p.RaftID, p.Boot, int(p.Voters))
	}
	if len(settings) == 0 {
		return config.DefaultVoters
	}
	return max(floor, voters.Target(settings))
}

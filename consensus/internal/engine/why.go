package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/machine"
)

// why says what a call waits for: nil while a leader takes calls, since then it is not for want of
// one that a call has no answer.
func (e *Engine) why() error {
	if e.driver.Linked() {
		return nil
	}
	why := errors.New(e.missing())
	if e.cfg.Barred != nil {
		if barred := e.cfg.Barred(e.driver.WasLinked(), e.Strangers()); barred != nil {
			return fmt.Errorf("%w: %w", barred, why)
		}
	}
	return why
}

// missing says for people why there is no leader for this node.
func (e *Engine) missing() string {
	if why := e.founder.Why(); why != "" {
		if blocked := e.blocked.reason(); blocked != "" {
			return blocked + ": " + why
		}
		return why
	}
	if err := e.Err(); err != nil {
		return err.Error()
	}
	voters, up := e.voterSeats(), map[string]uint64{e.cfg.Name: e.founder.Identity().RaftID}
	for _, p := range e.cfg.Roster.Peers() {
		if !p.Dead {
			up[p.Name] = p.RaftID
		}
	}
	var gone, anew []string
	for _, s := range voters {
		switch id, here := up[s.Name]; {
		case !here:
			gone = append(gone, s.Name)
		case id != 0 && id != s.ID: // the name is back, and not the voter
			anew = append(anew, s.Name)
		}
	}
	why := "no leader is known"
	if blocked := e.blocked.reason(); blocked != "" {
		why += ": " + blocked
	}
	if len(gone) > 0 {
		why += fmt.Sprintf(": %d of the %d voters are not there: %s", len(gone), len(voters), list(gone))
	}
	if len(anew) > 0 {
		why += fmt.Sprintf(": %d of the %d voters came back without their log: %s", len(anew), len(voters), list(anew))
	}
	if 2*len(anew) >= len(voters) && len(anew) > 0 {
		why += ", which a majority must have: see node.Recover, or stop all nodes and start with empty directories"
	} else if len(gone) > 0 && 2*(len(gone)+len(anew)) >= len(voters) {
		why += "; start them with their data directories, or see node.Recover if those are lost"
	}
	return why
}

func list(names []string) string {
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// voterSeats returns the seats of those who vote, as far as this node knows.
func (e *Engine) voterSeats() (all []machine.Seat) {
	if g := e.founder.Genesis(); g != nil {
		all = voter.InitialMembers(g)
	}
	known := e.told.Load()
	if v := e.member(); v != nil {
		known = v.Members()
	}
	if known != nil {
		all = slices.DeleteFunc(slices.Clone(known.All), func(s machine.Seat) bool { return !s.Voter })
	}
	return all
}

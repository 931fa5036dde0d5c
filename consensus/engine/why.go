package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/lag"
)

// why says what a call waits for: nil while a leader takes calls, since then it is not for want of
// one that a call has no answer.
func (e *Engine) why() error {
	if err := e.awaitedSeed(); err != nil {
		return err
	}
	if err := e.suspension(); err != nil {
		return err
	}
	if err := e.leftBehind(); err != nil {
		return err
	}
	if e.driver.Linked() {
		return e.belowOldest()
	}
	why, advice := e.missing()
	if e.cfg.Barred != nil {
		if barred := e.cfg.Barred(e.driver.WasLinked(), e.strangerNames()); barred != nil {
			// Without the advice: voters that refuse this node only seem to be gone.
			return fmt.Errorf("%w; %s", barred, why)
		}
	}
	if others := e.strangerNames(); len(others) > 0 && e.onlyProcessBelongs() {
		advice = "; another cluster of the same name answers instead (" + list(others) + "): check whether the old voters can return; " +
			"if a new cluster has replaced theirs, restart this node, after any restore into it that is planned"
	}
	if late := lag.Of(e); late.Noticeable() {
		advice += "; " + late.String() + ": " + lag.Advice
	}
	return errors.New(why + advice)
}

// missing says for people why there is no leader for this node, and what to do, if it can tell.
func (e *Engine) missing() (why, advice string) {
	if why := e.founder.Why(); why != "" {
		if blocked := e.blocked.reason(); blocked != "" {
			return blocked + ": " + why, ""
		}
		return why, ""
	}
	if err := e.Err(); err != nil {
		return err.Error(), ""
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
	why = "no leader is known"
	if blocked := e.blocked.reason(); blocked != "" {
		why += ": " + blocked
	}
	if len(gone) > 0 {
		why += fmt.Sprintf(": %d of the %d voters are down or unreachable: %s", len(gone), len(voters), list(gone))
	}
	if len(anew) > 0 {
		why += fmt.Sprintf(": %d of the %d voters came back without their log: %s", len(anew), len(voters), list(anew))
	}
	if len(voters) == 0 || 2*(len(gone)+len(anew)) < len(voters) {
		return why, ""
	}
	if e.knownSeats() == nil {
		why += " (these are the initial voters, because no replica has answered)"
	}
	inMemory, logsLost := !slices.ContainsFunc(voters, func(s command.Seat) bool { return s.Durable }), 2*len(anew) >= len(voters)
	anewAdvice := "replace them and wait two minutes; if the cluster does not continue by itself"
	if obstacle := e.census.obstacle.Load(); obstacle != nil {
		anewAdvice += " (" + *obstacle + ")"
	}
	anewAdvice += ", then " + confirmAdvice
	switch {
	case inMemory && logsLost:
		return why, "; a majority of the voters must have the log, and these had no data directories, so " + anewAdvice
	case inMemory:
		return why, "; " + e.silenceAdvice() + " first; they have no data directories, so if they have stopped, " + anewAdvice
	case logsLost:
		return why, "; a majority of the voters must have the log, so check Dir and the mounts, and start them with their old data directories; " +
			"keep all directories, and see node.Recover only if those are lost for good" + e.storeAdvice()
	case e.knownSeats() == nil:
		advice = "; start every stopped node with its data directory"
	default:
		advice = "; start them with their data directories, or see node.Recover if those are lost"
	}
	advice += e.storeAdvice()
	if e.onlyProcessBelongs() {
		advice += "; if a new cluster has replaced theirs, restart this node instead"
	}
	return why, advice
}

// onlyProcessBelongs reports whether a restart would free this node from its cluster, and lose nothing.
func (e *Engine) onlyProcessBelongs() bool {
	return e.cfg.Dir == "" && e.replica() == nil && e.driver.WasLinked()
}

// storeAdvice is the last resort for voters with directories, or "" if they cannot have a backup store. Any member
// that keeps running would lead the empty directories back into the lost cluster.
func (e *Engine) storeAdvice() string {
	// A worker need not have the store of the voters.
	g := e.founder.Genesis()
	votersMayHaveOne := g != nil && g.Seeded && !g.FromClock
	if e.backupStore.Load() == nil && !votersMayHaveOne {
		return ""
	}
	return "; only if all directories are lost for good, stop every member, including workers, move the new directories aside, start the nodes on the backup store, and run 'clatter backup allow-restore'"
}

// silenceAdvice says what to check before nodes that do not answer are taken for stopped.
func (e *Engine) silenceAdvice() string {
	if lag.Of(e).Noticeable() {
		return "check whether they are only slow"
	}
	return "check the network"
}

func list(names []string) string {
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// voterSeats returns the seats of those who vote, as far as this node knows.
func (e *Engine) voterSeats() (all []command.Seat) {
	if g := e.founder.Genesis(); g != nil {
		all = voter.InitialMembers(g)
	}
	known := e.told.Load()
	if v := e.member(); v != nil {
		known = v.Members()
	}
	if known != nil {
		all = slices.DeleteFunc(slices.Clone(known.All), func(s command.Seat) bool { return !s.Voter })
	}
	return all
}

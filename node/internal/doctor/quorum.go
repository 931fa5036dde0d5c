package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
)

func (e *examination) checkQuorum() {
	voters, down := len(e.Names(Member.Votes))+len(e.Raft.Superseded), e.VotersDown()
	if e.NoQuorum == nil {
		e.checkRedundancy(voters, down)
		return
	}

	if v := e.restorer(); v != nil {
		e.report(Error, "restore", e.restoreAdvice(v),
			"All calls wait until %s has restored the new cluster from the backup store: %s.",
			v.name, sensitive(cmp.Or(v.Backups.Err, "it is still examining the store or restoring from it")))
		return
	}
	if low, ok := errors.AsType[*consensus.VersionError](e.NoQuorum); ok {
		e.report(Error, "upgrade", "Wait if the voters have just started with this build. "+
			"Otherwise run 'clatter version finalize' of the nodes' release, or upgrade a node that may vote.",
			"The cluster is at version %d, so the calls of this build wait for version %d.", low.Have, low.Need)
		return
	}
	if why := e.suspension(); why != "" {
		e.report(Error, "claim", e.suspensionAdvice(why), "All calls wait: %s.", sensitive(why))
		return
	}

	says, led := "", ""
	for _, v := range e.views {
		if v.err == nil && v.Err == "" && v.NotReady != "" && says == "" &&
			(!strings.Contains(v.NotReady, "Recover") || len(e.refusingAddrs())+len(e.refused) == 0) {
			says = fmt.Sprintf(" %s says: %s.", v.name, WaitReason(v.NotReady))
		}
		if v.err == nil && v.NotReady == "" {
			led = cmp.Or(led, v.Raft.Leader)
		}
	}

	switch lost, refusal, stalled := slices.Concat(down, e.Raft.Superseded), e.refusal(), e.stalledVoters(); {
	case refusal != "" && led == "":
		e.report(Error, "refused", refusalAdvice, "Nodes refuse each other, so this command finds no quorum. %s", refusal)
		if dead := e.Names(func(m Member) bool { return m.Votes() && !m.Up() && m.Addr != "" && e.refused[m.Name] == "" }); len(dead) > 0 {
			e.report(Error, "voter_down", "Start it with its data directory.", "Of the voters, %s down.", namesAre(dead))
		}
	case !slices.ContainsFunc(e.Members, func(m Member) bool { return m.Note.Cluster != 0 }):
		e.report(Error, "bootstrap", "Start any missing nodes. Check that all have the same Expect, Voters and Pace, and that their Join names each other. "+
			e.unlessLate("If they are running, check their Advertise, and that UDP is not blocked between them.", e.Names(Member.Up)...),
			"The cluster has not bootstrapped.%s", says)
	case led != "":
		e.report(Error, "reachability",
			e.unlessLate("Open the UDP ports of the voters to this machine, "+
				"or use --addr tcp://HOST:PORT of a node that accepts TCP.", e.lateVoters()...),
			"The nodes have a leader, %s, but this command cannot reach it.", led)
	case e.guessed && 2*len(lost) >= voters && len(lost) > 0:
		e.report(Error, "quorum", e.lostVotersAdvice(),
			"There is no quorum, so all calls wait: %s down or without a log. "+
				"No voter or standby has answered, so other nodes may be the voters by now.%s",
			namesAre(lost), says)
	case 2*len(lost) >= voters && len(lost) > 0:
		e.report(Error, "quorum", e.lostVotersAdvice(),
			"There is no quorum, so all calls wait: %d of %s must run, and %s down or without a log.",
			voters/2+1, display.Count(voters, "voter"), namesAre(lost))
	case len(stalled) > 0 && len(lost) > 0:
		e.report(Error, "quorum", "Start the stopped voters with their data directories, follow the findings about the others, and keep every directory.",
			"There is no quorum, so all calls wait: of the voters, %s down or without a log, and %s unable to write.", namesAre(lost), namesAre(stalled))
	case len(stalled) > 0:
		e.report(Error, "quorum", "Follow the findings about those nodes, and keep every data directory.",
			"There is no quorum, so all calls wait: of the voters, %s unable to write.", namesAre(stalled))
	case len(e.lateVoters()) > 0:
		e.report(Error, "quorum", e.delayAdvice(e.lateVoters()), "No quorum has answered in time, although a majority of the voters is listed as alive.")
	default:
		e.report(Error, "quorum",
			"Check that the voters are running and reach each other (over UDP, unless TCP is set to always), "+
				"and look at their disks and logs. If they have a policy, it must let each of them vote. "+
				"A failure takes some seconds to show here.",
			"There is no quorum, so all calls wait, although a majority of the voters is listed as alive.%s", says)
	}
}

const silentVoterAdvice = "Run 'clatter voters' to see which voter has no lag figure, and check its network and disk."

func (e *examination) checkRedundancy(voters int, down []string) {
	dead := slices.DeleteFunc(slices.Clone(down), func(name string) bool { return e.refused[name] != "" })
	switch {
	case 2*len(dead) > voters: // they cannot all be down, because there is a quorum
		e.report(Warning, "voter_down",
			"The node that this command asked is probably cut off. "+
				"Check its network, and run this command with the address of another node.",
			"Of the voters, %s listed as down, although the cluster has a quorum.", namesAre(dead))
	case len(dead) > 0:
		var removals []string
		for _, name := range dead {
			removals = append(removals, Command("voters remove", name))
		}

		// For a few seconds after a voter has stopped, the leader still counts it.
		tolerates := min(e.Raft.Tolerates, max(0, (voters-1)/2-len(down)))
		e.report(Warning, "voter_down", "Start it with its data directory; if it is running, its log says why it is refused. "+
			"If it is gone for good, as after scaling down, start a new node, or run "+strings.Join(removals, " and then ")+".",
			"Of the voters, %s down. The cluster tolerates %s.", namesAre(dead), display.Count(tolerates, "more failure"))
	case len(down) > 0: // see checkRefusals
	case len(e.Raft.Superseded) > 0:
		e.report(Warning, "superseded",
			"Wait a few seconds before you stop another node. "+
				"If it lasts, check that the node has a data directory and can be dialed.",
			"%s back without a log, and not yet restored as a voter or standby.", namesAre(e.Raft.Superseded))
	case voters == 1:
		e.report(Note, "redundancy", "For production, run three nodes that can vote.", "The cluster has one voter, so it tolerates no failure.")
	case voters == 2:
		e.report(Warning, "redundancy", "Start a third node that can vote.", "The cluster has two voters, so it stops if either fails.")
	case e.Raft.Tolerates == 0:
		e.report(Warning, "redundancy", e.unlessLate(silentVoterAdvice, e.lateVoters()...),
			"One more failure stops the cluster: not all of its %d voters follow the leader.", voters)
	case e.Degraded():
		e.report(Warning, "redundancy", e.unlessLate(silentVoterAdvice, e.lateVoters()...),
			"The cluster tolerates only %s: not all of its %d voters follow the leader.", display.Count(e.Raft.Tolerates, "more failure"), voters)
	}

	for _, m := range e.Members {
		if lag := e.Raft.Lag[m.Name]; lag > maxLag {
			e.report(Warning, "lag", e.unlessLate("Check its disk and network, unless it has just started.", m.Name),
				"%s is %d log entries behind the leader.", m.Name, lag)
		}
	}
}

// stalledVoters returns the running voters whose replica has stopped or waits for its storage.
func (e *examination) stalledVoters() []string {
	return e.Names(func(m Member) bool {
		return m.Votes() && slices.ContainsFunc(e.views, func(v *nodeView) bool {
			return v.name == m.Name && v.fault() != ""
		})
	})
}

// lostVotersAdvice is for a majority of the voters that is down or has come back without a log.
func (e *examination) lostVotersAdvice() string {
	if slices.ContainsFunc(e.views, func(v *nodeView) bool { return strings.Contains(v.NotReady, "backup save --stale") }) {
		return "Check the network first. This node keeps a state that a second cluster may lack, " +
			"so if its voters cannot return, follow the finding about that cluster."
	}
	if len(e.refusingAddrs())+len(e.refused) > 0 {
		return "Start them with their data directories, and keep every directory. " +
			"If they are running, they may be refused: compare their secret, certificates and cluster name."
	}
	if late := e.lateVoters(); len(late) > 0 {
		return "Start those that have stopped, and keep every data directory. If they are running: " + e.delayAdvice(late)
	}
	if len(e.Names(func(m Member) bool { return m.Note.Cluster != 0 && !m.Note.NoDir })) == 0 {
		return "Check the network first. No node in sight has a data directory: if the voters had none and have stopped, " +
			"replace them. If the cluster does not continue within two minutes, make sure that they have stopped, and run 'clatter voters reset'. " +
			"Otherwise start them with their data directories."
	}
	if e.guessed {
		return "Start every stopped node with its data directory, or check the network if they are running. " +
			"Keep every directory, and run this command again." + e.storeAdvice()
	}
	return "Start them with their data directories, or check the network if they are running. Keep every directory. " +
		"Only if those are lost for good, see 'clatter recover --help'." + e.storeAdvice()
}

func (e *examination) checkStandbys() {
	if missing := e.Raft.MissingStandbys; len(missing) > 0 {
		e.report(Warning, "standbys",
			e.unlessLate("Read their logs and the leader's. Check their disks and advertised addresses.", missing...),
			"The cluster lacks %s, so a failed voter may not be replaced: "+
				"%s running and allowed to vote, but not following the log.",
			display.Count(len(missing), "standby"), namesAre(missing))
	}
}

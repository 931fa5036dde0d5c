package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/node"
)

const refusalAdvice = "Give all nodes the same secret, certificates and cluster name, and restart the one that differs on its data directory. Its log says what differs."

// refusal says in a sentence that a node seems to be down only because it is refused, or returns "".
func (e *examination) refusal() string {
	for _, v := range e.views {
		if strings.Contains(v.NotReady, node.ErrRefused.Error()+": the nodes at ") {
			return fmt.Sprintf("%s says: %s.", v.name, waitReason(v.NotReady))
		}
	}
	for _, m := range e.members {
		for _, v := range e.views {
			if m.votes() && !isUp(m.Member) && slices.Contains(v.Refused, m.Addr) {
				return fmt.Sprintf("%s finds a node with another secret, certificate or cluster name at the address of %s.", v.name, m.Name)
			}
		}
	}
	return ""
}

// stalledVoters returns the running voters whose replica has stopped or waits for its storage.
func (e *examination) stalledVoters() []string {
	return e.names(func(m member) bool {
		return m.votes() && slices.ContainsFunc(e.views, func(v *nodeView) bool {
			return v.name == m.Name && (v.Err != "" || v.Raft.DiskFull || v.Raft.StorageBlocked != "")
		})
	})
}

// lostVotersAdvice is for a majority of the voters that is down or has come back without a log.
func (e *examination) lostVotersAdvice() string {
	if len(e.names(func(m member) bool { return m.note.Cluster != 0 && !m.note.NoDir })) == 0 {
		return "Check the network first. No node in sight has a data directory: if the voters had none and have stopped, " +
			"stop all nodes at the same time and start them again, which bootstraps a new, empty cluster. Otherwise start them with their data directories."
	}
	if e.guessed {
		return "Start every stopped node with its data directory, or check the network if they are running. Keep every directory, and run this command again."
	}
	return "Start them with their data directories, or check the network if they are running. Keep every directory. " +
		"Only if those are lost for good, see 'clatter recover --help'."
}

// failedReplicaAdvice names an empty directory only if the files are damaged, and a quorum of other
// replicas, which has every committed entry, has just answered.
func (e *examination) failedReplicaAdvice(v *nodeView) string {
	const restart = "Fix the cause, and restart the node on the same directory: with the new build if the cause mentions a version."
	switch {
	case e.noQuorum != nil:
		return restart + " Keep the directory: without a quorum it may hold the only copy of some writes."
	case strings.Contains(v.Err, " is damaged at byte "), strings.Contains(v.Err, "truncated, or lost"):
		return restart + " If it stops again, move the directory aside and start the node with an empty one, which is safe while the other voters have a quorum, as they do now."
	}
	return restart
}

func (e *examination) checkStandbys() {
	if missing := e.raft.MissingStandbys; len(missing) > 0 {
		e.report(severityWarning, "standbys", "Read their logs and the leader's. Check their disks and advertised addresses, and upgrade them if they run an older build.",
			"The cluster lacks %s, so a failed voter may not be replaced: %s running and allowed to vote, but not following the log.", counted(len(missing), "standby"), namesAre(missing))
	}
}

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// effort returns the most rounds and the longest measurement that clatter had in the rows that match.
func (rec *record) effort(matches func(row) bool) (rounds int, length time.Duration) {
	for _, o := range rec.Outcomes {
		if o.Peer == ours && slices.ContainsFunc(rows, func(r row) bool { return r.name == o.Row && matches(r) }) {
			rounds, length = max(rounds, o.Round), max(length, o.Time)
		}
	}
	if length == 0 {
		length = rec.Time
	}
	return rounds, length
}

func roundsOf(rounds int, length time.Duration) string {
	if rounds == 1 {
		return fmt.Sprintf("1 round of %.3g s", length.Seconds())
	}
	return fmt.Sprintf("%d rounds of %.3g s", rounds, length.Seconds())
}

// headlineMethod says how the README's figures were taken.
func (rec *record) headlineMethod() string {
	rounds := roundsOf(rec.effort(func(r row) bool { return r.headline }))
	if !rec.Processes {
		return "These are medians of " + rounds + ", with all members in one process except for failover.\n"
	}
	return "These are medians of " + rounds + ", in which the systems take turns. The callers are spread over three processes. " +
		"With clatter and etcd, each of those\n" +
		"embeds one member; Redis, asynq's Redis and River's PostgreSQL are single servers. A single caller is at the leader.\n" +
		"A task counts when its handler has run.\n" + rec.failures()
}

// describe says where and how the run took place, and what failed in it.
func (rec *record) describe() string {
	text := fmt.Sprintf("Commit `%s` on %s. The README's rows had %s", rec.Commit, rec.Machine, roundsOf(rec.effort(func(r row) bool { return r.headline })))
	if rounds, length := rec.effort(func(r row) bool { return !r.headline }); rounds > 0 {
		text += ", and the others at most " + roundsOf(rounds, length)
	}
	text += ".\n" + rec.failures()
	if !rec.Processes {
		return text + "\nThe members of clatter, etcd, dragonboat and hashicorp/raft ran **in one process** with their callers. " +
			"For failover, those of clatter and etcd were processes of their own.\n"
	}
	return text + `
In the tables with a column for each system, **each member is a process of its own**, and the callers are spread over three processes. With clatter, etcd, dragonboat and hashicorp/raft, those
are the members' processes, and a call is a function call. With the other systems and in the gRPC rows, they are clients over TCP. A single caller is at the leader, and so are all of hashicorp/raft's.
For failover, the leader's process gets SIGKILL. p99 is the median of the rounds' 99th percentiles, and for a task that of its submit.` + rec.shortenedPeers() + `

Where a row's set-up has **one process**, that also holds the callers. Embedded peers, such as JetStream and etcd, then run in one process too.
`
}

// describeMemory is describe for a run of the memory rows.
func (rec *record) describeMemory() string {
	method := "Each figure was measured once"
	if rounds, _ := rec.effort(func(r row) bool { return r.memory }); rounds > 1 {
		method = fmt.Sprintf("These are the medians and ranges of %d rounds", rounds)
	}
	return fmt.Sprintf("%s, at commit `%s` on %s.\n", method, rec.Commit, rec.Machine) + rec.failures()
}

// shortenedPeers names the peers that had fewer rounds than clatter.
func (rec *record) shortenedPeers() string {
	rounds := map[string]int{}
	for _, o := range rec.Outcomes {
		rounds[o.Peer] = max(rounds[o.Peer], o.Round)
	}
	var fewer []string
	for _, p := range peers {
		if n := rounds[p.name]; n > 0 && n < rounds[ours] {
			fewer = append(fewer, fmt.Sprintf("%s (%d)", peerTitle(p.name), n))
		}
	}
	if len(fewer) == 0 {
		return ""
	}
	return "\nThese peers had fewer rounds: " + strings.Join(fewer, ", ") + "."
}

// failures names the failed measurements.
func (rec *record) failures() string {
	var failed []string
	for _, o := range rec.Outcomes {
		if name := fmt.Sprintf("`%s` (%s)", o.Row, peerTitle(o.Peer)); o.Failed && !slices.Contains(failed, name) {
			failed = append(failed, name)
		}
	}
	if len(failed) == 0 {
		return ""
	}
	return "These rows failed in at least one round: " + strings.Join(failed, ", ") + ".\n"
}

package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

// Thresholds of the checks.
const (
	maxClockSkew = 5 * time.Second
	maxLag       = 10_000 // log entries
	longWait     = 5 * time.Minute
	limitPercent = 80
	maxRepeats   = 10 // findings of one check
)

type severity string

const (
	severityError   severity = "error"   // calls fail or wait, or data is at risk
	severityWarning severity = "warning" // needs attention soon
	severityNote    severity = "note"    // may be intended
)

var severities = []severity{severityError, severityWarning, severityNote}

// finding is one problem. Check is a stable name for scripts; the sentences may change.
type finding struct {
	Severity severity `json:"severity"`
	Check    string   `json:"check"`
	Problem  string   `json:"problem"`
	Action   string   `json:"action"`
}

// examination is all that the checks look at. They do no I/O.
type examination struct {
	*survey
	views    []*nodeView        // of the live members, by name
	backlogs map[string]backlog // by queue
	now      time.Time

	findings []finding
}

// backlog describes a queue whose ready tasks do not start.
type backlog struct {
	workers, undecodable int
	oldest               []inspect.Task // the first ready tasks
}

// diagnose returns the findings, the most severe first.
func (e *examination) diagnose() []finding {
	e.checkQuorum()
	e.checkStandbys()
	e.checkMembers()
	e.checkNodes()
	e.checkStrangers()
	e.checkAgreement()
	e.checkVersions()
	e.checkPolicies()
	if e.state != nil && !e.state.Stale {
		e.checkCapacity()
		e.checkWork()
	}
	slices.SortStableFunc(e.findings, func(a, b finding) int {
		return cmp.Compare(slices.Index(severities, a.Severity), slices.Index(severities, b.Severity))
	})
	total, seen := map[string]int{}, map[string]int{}
	for _, f := range e.findings {
		total[f.Check]++
	}
	shown := []finding{}
	for _, f := range e.findings {
		if seen[f.Check]++; seen[f.Check] == maxRepeats && total[f.Check] > maxRepeats {
			f.Problem += fmt.Sprintf(" There are %d more like this.", total[f.Check]-maxRepeats)
		}
		if seen[f.Check] <= maxRepeats {
			shown = append(shown, f)
		}
	}
	return shown
}

func (e *examination) report(s severity, check, action, problem string, args ...any) {
	e.findings = append(e.findings, finding{s, check, commandAdvice.Replace(fmt.Sprintf(problem, args...)), action})
}

// namesAre returns "a is" or "a, b are".
func namesAre(names []string) string {
	if len(names) == 1 {
		return names[0] + " is"
	}
	return someNames(names) + " are"
}

func someNames(names []string) string {
	if len(names) > maxRepeats {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxRepeats], ", "), len(names)-maxRepeats)
	}
	return strings.Join(names, ", ")
}

// waitReason is the error of a node's Ready without the timeout that ended it.
func waitReason(notReady string) string {
	reason := strings.TrimPrefix(strings.TrimSuffix(notReady, ": context deadline exceeded"), "ready: ")
	if inner, ok := strings.CutPrefix(reason, "no quorum ("); ok {
		return strings.TrimSuffix(inner, ")")
	}
	return reason
}

func (e *examination) checkQuorum() {
	voters, down := len(e.names(member.votes))+len(e.raft.Superseded), e.votersDown()
	if e.noQuorum == nil {
		e.checkRedundancy(voters, down)
		return
	}
	says, led := "", ""
	for _, v := range e.views {
		if v.err == nil && v.NotReady != "" && says == "" {
			says = fmt.Sprintf(" %s says: %s.", v.name, waitReason(v.NotReady))
		}
		if v.err == nil && v.NotReady == "" {
			led = cmp.Or(led, v.Raft.Leader)
		}
	}
	switch lost, refusal, stalled := slices.Concat(down, e.raft.Superseded), e.refusal(), e.stalledVoters(); {
	case refusal != "" && led == "":
		e.report(severityError, "refused", refusalAdvice, "Nodes refuse each other, so this command finds no quorum. %s", refusal)
	case !slices.ContainsFunc(e.members, func(m member) bool { return m.note.Cluster != 0 }):
		e.report(severityError, "bootstrap", "Start the missing nodes. Check that all have the same Expect, Voters and Pace, and that their Join names each other.",
			"The cluster has not bootstrapped.%s", says)
	case led != "":
		e.report(severityError, "reachability", "Open the UDP ports of the voters to this machine, or run the command nearer to them.",
			"The nodes have a leader, %s, but this command cannot reach it.", led)
	case e.guessed && 2*len(lost) >= voters && len(lost) > 0:
		e.report(severityError, "quorum", e.lostVotersAdvice(),
			"There is no quorum, so all calls wait: %s down or without a log. No voter or standby has answered, so other nodes may be the voters by now.%s", namesAre(lost), says)
	case 2*len(lost) >= voters && len(lost) > 0:
		e.report(severityError, "quorum", e.lostVotersAdvice(),
			"There is no quorum, so all calls wait: %d of %s must run, and %s down or without a log.", voters/2+1, counted(voters, "voter"), namesAre(lost))
	case len(stalled) > 0 && len(lost) > 0:
		e.report(severityError, "quorum", "Start the stopped voters with their data directories, follow the findings about the others, and keep every directory.",
			"There is no quorum, so all calls wait: of the voters, %s down or without a log, and %s unable to write.", namesAre(lost), namesAre(stalled))
	case len(stalled) > 0:
		e.report(severityError, "quorum", "Follow the findings about those nodes, and keep every data directory.",
			"There is no quorum, so all calls wait: of the voters, %s unable to write.", namesAre(stalled))
	default:
		e.report(severityError, "quorum", "Check that the voters are running and reach each other over UDP, and look at their disks and logs. If they have a policy, it must let each of them vote. A failure takes some seconds to show here.",
			"There is no quorum, so all calls wait, although a majority of the voters is listed as alive.%s", says)
	}
}

func (e *examination) checkRedundancy(voters int, down []string) {
	switch refusal := e.refusal(); {
	case len(down) > 0 && refusal != "":
		e.report(severityWarning, "refused", refusalAdvice, "Of the voters, %s listed as down. %s", namesAre(down), refusal)
	case len(down) > 0:
		e.report(severityWarning, "voter_down", "Start it with its data directory; if it is running, its log says why it is refused. If it is gone for good, start a new node, or run 'clatter voters remove'.",
			"Of the voters, %s down. The cluster tolerates %s.", namesAre(down), counted(e.raft.Tolerates, "more failure"))
	case len(e.raft.Superseded) > 0:
		e.report(severityWarning, "superseded", "Wait a few seconds before you stop another node. If it lasts, check that the node has a data directory and can be dialed.",
			"%s back without a log, and not yet restored as a voter or standby.", namesAre(e.raft.Superseded))
	case voters == 1:
		e.report(severityNote, "redundancy", "For production, run three nodes that can vote.", "The cluster has one voter, so it tolerates no failure.")
	case voters == 2:
		e.report(severityWarning, "redundancy", "Start a third node that can vote.", "The cluster has two voters, so it stops if either fails.")
	case e.raft.Tolerates == 0:
		e.report(severityWarning, "redundancy", "Run 'clatter voters' to see which voter has no lag figure, and check its network and disk.",
			"One more failure stops the cluster: not all of its %d voters follow the leader.", voters)
	}
	for _, m := range e.members {
		if lag := e.raft.Lag[m.Name]; lag > maxLag {
			e.report(severityWarning, "lag", "Check its disk and network, unless it has just started.", "%s is %d log entries behind the leader.", m.Name, lag)
		}
	}
}

func (e *examination) checkMembers() {
	if failed := e.names(func(m member) bool { return !isUp(m.Member) && !m.votes() }); len(failed) > 0 {
		effect := "The quorum is not affected."
		if e.guessed {
			effect = "Voters may be among them."
		}
		e.report(severityNote, "member_failed", "Restart what should be running. A node that stops with Leave is not listed; a failed one is forgotten after 24 hours.",
			"%s listed as failed. %s", namesAre(failed), effect)
	}
	if volatile := e.names(func(m member) bool { return m.votes() && m.note.NoDir }); len(volatile) > 0 {
		e.report(severityWarning, "no_data_directory", "Give the voters a data directory (Dir, or --dir), unless the data is disposable.",
			"%s voting without a data directory. If a majority of the voters restarts at once, all data is lost.", namesAre(volatile))
	}
	voters, byZone, zones := 0, map[string]int{}, map[string]bool{}
	for _, m := range e.members {
		if m.votes() {
			voters++
			byZone[m.Zone]++
		}
		if isUp(m.Member) && m.Zone != "" {
			zones[m.Zone] = true
		}
	}
	for zone, n := range byZone {
		if zone != "" && voters > 1 && 2*n > voters && len(zones) > 1 {
			e.report(severityNote, "zones", "To survive the loss of a zone, run nodes that can vote in three zones.",
				"Zone %s has %d of the %d voters, so the cluster stops if that zone fails.", display.Quote(zone), n, voters)
		}
	}
}

func (e *examination) checkNodes() {
	for _, v := range e.views {
		switch {
		case v.unsupported():
			e.report(severityNote, "old_build", "Read its /report and /readyz instead.", "%s runs build level 1, which does not report its disk, clock or readiness to this command.", v.name)
		case v.denied() != nil:
			e.report(severityWarning, "denied", "Use a certificate whose role has Monitor, and check that all nodes have the same policy.", "%s does not answer this command: %s.", v.name, v.denied())
		case v.err != nil:
			e.report(severityWarning, "unreachable", "If it has just stopped, it will soon be listed as failed. Otherwise check its advertised address and the firewall.",
				"%s is listed as alive, but does not answer this command.", v.name)
		case v.Err != "":
			e.report(severityError, "replica_failed", e.failedReplicaAdvice(v), "The replica of %s has stopped: %s.", v.name, v.Err)
		case v.Raft.DiskFull:
			e.report(severityError, "disk_full", "Free space there, or raise the quota. Leave the files in its data directory alone. The node continues by itself, and nothing is lost.",
				"The disk of %s is full, so its writes wait%s.", v.name, strings.TrimSuffix(": "+v.Raft.StorageBlocked, ": "))
		case v.Raft.StorageBlocked != "":
			e.report(severityError, "storage_blocked", "Fix that cause, for example by raising the limit of open files or memory. The node continues by itself, and nothing is lost.",
				"A file operation of %s fails and is being retried: %s.", v.name, v.Raft.StorageBlocked)
		case v.NotReady != "" && e.noQuorum == nil:
			e.report(severityWarning, "not_ready", "Do not stop another node until it is ready. Its log has more.", "%s is not ready: %s.", v.name, waitReason(v.NotReady))
		}
		if v.SocketShortage != "" {
			e.report(severityWarning, "socket", "Check the memory and the socket buffers of that machine. Lost packets are sent again.",
				"The UDP socket of %s has dropped packets in the last minute: %s.", v.name, v.SocketShortage)
		}
	}
}

func (e *examination) checkStrangers() {
	var witnesses, strangers []string
	for _, v := range e.views {
		if len(v.Strangers) > 0 {
			witnesses, strangers = append(witnesses, v.name), append(strangers, v.Strangers...)
		}
	}
	if len(witnesses) > 0 {
		slices.Sort(strangers)
		e.report(severityError, "second_cluster",
			"Check Join and Cluster. Save a backup of each cluster, and stop the nodes of the one that you do not want, keeping their directories. "+
				"This finding clears 5 minutes after they have stopped.",
			"A second cluster with the same name and secret, which grants the same locks, was seen in the last 5 minutes: %s (by %s).",
			someNames(slices.Compact(strangers)), someNames(witnesses))
	}
}

// checkAgreement compares the nodes with each other.
func (e *examination) checkAgreement() {
	views := slices.DeleteFunc(slices.Clone(e.views), func(v *nodeView) bool { return v.err != nil })
	if len(views) == 0 {
		return
	}
	if i := slices.IndexFunc(views, func(v *nodeView) bool { return v.Pace != views[0].Pace }); i >= 0 {
		e.report(severityWarning, "pace", "Give all nodes the same Pace.", "%s runs at pace %s, and %s at %s.", views[0].name, views[0].Pace, views[i].name, views[i].Pace)
	}
	atIndex := map[uint64]*nodeView{}
	for _, v := range views {
		if other := atIndex[v.Raft.Applied]; other != nil && other.Raft.Hash != v.Raft.Hash {
			e.report(severityError, "diverged", "Save a backup, keep the data directories of all voters, and report this as a bug. If all other replicas agree with one of the two, stop the other.",
				"%s and %s have different states at log index %d.", other.name, v.name, v.Raft.Applied)
		} else if v.Raft.Applied > 0 && v.Err == "" {
			atIndex[v.Raft.Applied] = v
		}
	}
	offset := func(v *nodeView) time.Duration { return v.Time.Sub(v.received) }
	slices.SortStableFunc(views, func(a, b *nodeView) int { return cmp.Compare(offset(a), offset(b)) })
	if slow, fast := views[0], views[len(views)-1]; offset(fast)-offset(slow) > maxClockSkew {
		e.report(severityWarning, "clock", "Fix time synchronization. Task delays and schedules follow the leader's clock; leases do not.",
			"The clock of %s is %s ahead of that of %s.", fast.name, shortDuration(offset(fast)-offset(slow)), slow.name)
	}
}

func (e *examination) checkVersions() {
	newest := 0
	for _, m := range e.members {
		if isUp(m.Member) {
			newest = max(newest, m.BuildLevel)
		}
	}
	older := e.names(func(m member) bool { return isUp(m.Member) && m.BuildLevel != 0 && m.BuildLevel < newest })
	switch version := e.raft.ClusterVersion; {
	case len(older) > 0:
		e.report(severityNote, "upgrade", "Finish the upgrade, or roll it back.", "%s running an older build than the other nodes.", namesAre(older))
	case version != 0 && version < newest:
		e.report(severityNote, "upgrade", "Wait for FinalizeAfter, or run 'clatter version finalize' once you will not roll back.",
			"All nodes support cluster version %d, but the cluster is at version %d.", newest, version)
	}
}

func (e *examination) checkCapacity() {
	for _, l := range e.state.Limits {
		refusesAt, when := l.Max, "when it is reached"
		if l.Name == node.LimitMemoryBytes {
			refusesAt, when = l.Max/4*3, "from three quarters of it"
		}
		if !l.Hard || l.Max <= 0 || !l.Full && float64(l.Used)*100 <= float64(refusesAt)*limitPercent {
			continue
		}
		level, effect := severityWarning, "Calls will be refused "+when
		if l.Full || l.Used >= l.Max {
			level, effect = severityError, "Calls that need more are refused"
		}
		e.report(level, "limit", "Raise the limit with 'clatter limits set', or delete data that is no longer needed.", "%d of %d are used of the limit %q. %s.", l.Used, l.Max, l.Name, effect)
	}
	if behind := e.state.WallClock.Behind; behind > maxClockSkew {
		e.report(severityWarning, "clock", "Fix time synchronization on the voters.", "The leader's clock is %s behind earlier readings in the log.", shortDuration(behind))
	}
}

func (e *examination) checkWork() {
	for _, q := range e.state.Queues.First {
		e.checkQueue(q, e.backlogs[q.Name])
	}
	for _, l := range slices.Concat(e.state.Locks.First, e.state.Semaphores.First) {
		if len(l.Holders) == 0 || len(l.Waiters) == 0 {
			continue
		}
		if held, waited := e.now.Sub(l.Holders[0].Since), e.now.Sub(l.Waiters[0].Since); min(held, waited) > longWait {
			e.report(severityWarning, "lock_wait", "Check whether the holder is stuck. 'clatter locks revoke' takes a lock from it.",
				"%s has held %s for %s, and has %s, the first for %s.", l.Holders[0].Node, display.Quote(l.Name), shortDuration(held), counted(l.Waiting, "waiter"), shortDuration(waited))
		}
	}
}

func (e *examination) checkQueue(q node.QueueReport, b backlog) {
	name := display.Quote(q.Name)
	if b.undecodable > 0 {
		var ids []string
		for _, t := range b.oldest {
			if t.WaitReason == workqueue.WaitUndecodable && len(ids) < maxRepeats {
				ids = append(ids, t.ID)
			}
		}
		which := ""
		if len(ids) > 0 {
			which = ", such as " + strings.Join(ids, ", ")
		}
		e.report(severityWarning, "undecodable_tasks", "'clatter tasks show' has the error. Start a worker whose payload type fits, or run 'clatter tasks cancel' and submit again.",
			"Queue %s has %s whose payload a worker cannot decode%s.", name, counted(b.undecodable, "task"), which)
	}
	var first inspect.Task
	if len(b.oldest) > 0 {
		first = b.oldest[0]
	}
	waits := fmt.Sprintf("Queue %s has %s, and the oldest has waited for %s.", name, counted(q.Ready, "ready task"), shortDuration(q.Oldest))
	switch reason := first.WaitReason; {
	case q.Paused:
		e.report(severityNote, "queue_paused", "Run 'clatter queues resume' when it should continue.", "Queue %s is paused, with %s.", name, counted(q.Ready, "ready task"))
	case q.Oldest <= longWait, reason == workqueue.WaitUndecodable:
	case reason == workqueue.WaitRestore:
		e.report(severityNote, "queue_restored", "Wait. The queue continues by itself.", "Queue %s has %s. %s", name, counted(q.Ready, "ready task"), first.Why)
	case reason == workqueue.WaitAffinity:
		e.report(severityWarning, "queue_stalled", "Start a worker on a node with those labels.", "%s %s", waits, first.Why)
	case reason == workqueue.WaitRate, reason == workqueue.WaitConcurrency, reason == workqueue.WaitKeyConcurrency:
		e.report(severityWarning, "queue_backlog", "Raise that limit, or submit less.", "%s %s", waits, first.Why)
	case q.Running == 0:
		action := "Start a worker for the queue. 'clatter tasks show' says why a task waits."
		if b.workers > 0 {
			action = "The queue has a worker. If this lasts, read its log; 'clatter tasks show' says why a task waits."
		}
		e.report(severityWarning, "queue_stalled", action, "Queue %s runs nothing, although a task has been ready for %s.", name, shortDuration(q.Oldest))
	default:
		e.report(severityWarning, "queue_backlog", "Add workers, or raise their concurrency.", "%s", waits)
	}
	if q.Dead > 0 {
		e.report(severityNote, "dead_tasks", "Read their errors with 'clatter tasks list', fix the cause, and run 'clatter tasks redrive'.",
			"Queue %s has %s.", name, counted(q.Dead, "dead task"))
	}
}

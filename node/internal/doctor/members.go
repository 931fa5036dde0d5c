package doctor

import (
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/version"
)

func (e *examination) checkMembers() {
	if failed := e.Names(func(m Member) bool { return !m.Up() && !m.Votes() && e.refused[m.Name] == "" }); len(failed) > 0 {
		effect := "The quorum is not affected."
		if e.guessed {
			effect = "Voters may be among them."
		}
		e.report(Note, "member_failed", "Restart what should be running. A node that stops with Leave is not listed; a failed one is forgotten after 24 hours.",
			"%s listed as failed. %s", namesAre(failed), effect)
	}

	// A node that only joins needs no Dir, and may have become a voter since.
	unintended := func(m Member) bool {
		intended := slices.ContainsFunc(e.views, func(v *nodeView) bool { return v.name == m.Name && v.InMemory })
		return m.Votes() && m.Note.NoDir && !intended
	}
	if volatile := e.Names(unintended); len(volatile) > 0 && len(e.backupViews()) == 0 {
		e.report(Warning, "no_data_directory",
			"Give the voters a data directory (Dir, or --dir) or a backup store (Backups, or --backup-dir), "+
				"or set InMemory if the data is disposable.",
			"%s voting without a data directory. If a majority of the voters restarts at once, all data is lost.", namesAre(volatile))
	}

	voters, byZone, zones := 0, map[string]int{}, map[string]bool{}
	for _, m := range e.Members {
		if m.Votes() {
			voters++
			byZone[m.Zone]++
		}
		if m.Up() && m.Zone != "" {
			zones[m.Zone] = true
		}
	}
	for zone, n := range byZone {
		if zone != "" && voters > 1 && 2*n > voters && len(zones) > 1 {
			e.report(Note, "zones", "To survive the loss of a zone, run nodes that can vote in three zones.",
				"Zone %s has %d of the %d voters, so the cluster stops if that zone fails.", display.Quote(zone), n, voters)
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
		e.report(Error, "second_cluster",
			"Check Join and Cluster. A cluster without data directories usually gives way by itself; its log says where it has saved its state. "+
				"If a node stays without a leader, run "+Command("backup save --stale", "old.backup")+
				" with its address, restore that file into the other cluster if you want it, and restart the node. "+
				"If both keep running, save a backup of each, and stop the nodes of the one that you do not want, keeping their directories. "+
				"This finding clears 5 minutes after they have stopped.",
			"A second cluster with the same name and secret, which grants the same locks, was seen in the last 5 minutes: %s (by %s).",
			someNames(slices.Compact(strangers)), someNames(witnesses))
	}
}

func (e *examination) checkVersions() {
	newest := 0
	for _, m := range e.Members {
		if m.Up() {
			newest = max(newest, m.BuildLevel)
		}
	}
	older := e.Names(func(m Member) bool { return m.Up() && m.BuildLevel != 0 && m.BuildLevel < newest })
	switch current := e.Raft.ClusterVersion; {
	case len(older) > 0:
		e.report(Note, "upgrade", "Finish the upgrade, or roll it back.", "%s running an older build than the other nodes.", namesAre(older))
	case current != 0 && current < newest && e.NoQuorum == nil: // a new cluster is at version 1 until it has restored its store
		step := "Wait for FinalizeAfter, or "
		if len(e.manualHolders()) > 0 {
			step = "To finish the upgrade, "
		}
		action := step + "run 'clatter version finalize' once you will not roll back."
		if down := e.Names(func(m Member) bool { return !m.Up() && m.Role != RoleClient }); len(down) > 0 {
			action = "Start or remove " + someNames(down) + " first. The version cannot be raised while a voter or standby is down."
		} else if newest != version.Newest { // the command asks for its own build level
			action = step + "install the clatter program of the nodes' build, which can finalize the upgrade."
		}
		e.report(Note, "upgrade", action,
			"All nodes support cluster version %d, but the cluster is at version %d.%s",
			newest, current, e.finalizeDelays(newest))
	}
}

// absent reports whether m is listed as failed, and no live member has its address.
func (e *examination) absent(m Member) bool {
	return !m.Up() && !slices.ContainsFunc(e.Members, func(o Member) bool { return o.Up() && o.Addr != "" && o.Addr == m.Addr })
}

// manualHolders returns the names of the members that keep the version from rising by itself.
func (e *examination) manualHolders() []string {
	return e.Names(func(m Member) bool { return (m.Up() || e.absent(m)) && m.Note.FinalizeAfter < 0 })
}

// finalizeDelays names the members that hold or delay the automatic rise to a version.
func (e *examination) finalizeDelays(to int) (text string) {
	var wait time.Duration
	for _, m := range e.Members {
		if m.Up() {
			wait = max(wait, m.Note.FinalizeAfter)
		}
	}
	if names := e.manualHolders(); len(names) > 0 {
		text += " " + namesAre(names) + " holding it with a manual FinalizeAfter."
	}
	if names := e.Names(func(m Member) bool { return e.absent(m) && m.BuildLevel != 0 && m.BuildLevel < to }); len(names) > 0 {
		text += " " + namesAre(names) + " listed as failed with an older build, which finalizing locks out, so the leader waits at least an hour."
	}
	if names := e.Names(func(m Member) bool { return e.absent(m) && m.Note.FinalizeAfter > wait }); len(names) > 0 {
		text += " " + namesAre(names) + " listed as failed with a longer FinalizeAfter, which still applies."
	}
	return text
}

package doctor

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/transport"
	"github.com/clatter-go/clatter/workqueue"
)

// healthyExamination has the voters a, b and c, and the client d.
func healthyExamination() *examination {
	e := &examination{now: time.Now(), Survey: &Survey{Raft: node.Status{Leader: "a", Tolerates: 1, ClusterVersion: 2}, State: &node.State{}}}
	for i, role := range []string{RoleLeader, RoleVoter, RoleVoter, RoleClient} {
		name := string(rune('a' + i))
		e.Members = append(e.Members, Member{
			Name: name, State: membership.StateAlive, Role: role, BuildLevel: 2, Note: membership.Note{Cluster: 1},
		})
		e.views = append(e.views, &nodeView{name: name, Raft: node.Status{Applied: 7, Hash: 1}})
	}
	return e
}

// withBackups gives the first nodes a backup store, and returns the status of b.
func withBackups(e *examination, nodes int, age time.Duration) *node.BackupStatus {
	for _, v := range e.views[:nodes] {
		v.Backups = &node.BackupStatus{Age: age, Interval: time.Minute}
	}
	return e.views[1].Backups
}

func TestDoctorExplainsEachProblem(t *testing.T) {
	t.Parallel()
	require.Empty(t, healthyExamination().diagnose())
	queue := func(q node.QueueReport) func(*examination) {
		q.Name = "mail"
		return func(e *examination) { e.State.Queues.First = []node.QueueReport{q} }
	}
	waiting := func(reason workqueue.WaitReason, undecodable int) func(*examination) {
		return func(e *examination) {
			queue(node.QueueReport{Ready: 1, Oldest: time.Hour})(e)
			e.backlogs = map[string]backlog{"mail": {workers: 1, undecodable: undecodable, oldest: []inspect.Task{{ID: "d7", WaitReason: reason, Why: "Because."}}}}
		}
	}
	for want, change := range map[string]func(*examination){
		"error quorum: There is no quorum, so all calls wait: 2 of 3 voters must run, and b, c are down": func(e *examination) {
			e.NoQuorum, e.Members[1].State, e.Members[2].State = consensus.ErrNoQuorum, membership.StateFailed, membership.StateFailed
		},
		"error quorum: There is no quorum, so all calls wait, although a majority of the voters is listed as alive. a says: no leader is known.": func(e *examination) {
			e.NoQuorum, e.views[0].NotReady = consensus.ErrNoQuorum, "ready: no quorum (no leader is known): context deadline exceeded"
		},
		"error quorum: There is no quorum, so all calls wait: b, c are down or without a log. No voter or standby has answered": func(e *examination) {
			e.NoQuorum, e.guessed, e.Members[1].State, e.Members[2].State = consensus.ErrNoQuorum, true, membership.StateFailed, membership.StateFailed
		},
		`warning denied: d does not answer this command: permission denied: node "cli" lacks monitor`: func(e *examination) {
			e.views[3].err = &transport.RemoteError{Code: transport.Invalid, Message: `permission denied: node "cli" lacks monitor on cluster: no`}
		},
		"error reachability: The nodes have a leader, a,": func(e *examination) { e.NoQuorum, e.views[1].Raft.Leader = consensus.ErrNoQuorum, "a" },
		"warning voter_down: Of the voters, c is down":    func(e *examination) { e.Members[2].State = membership.StateFailed },
		"warning superseded: c is back without a log":     func(e *examination) { e.Raft.Superseded = []string{"c"} },
		"warning redundancy: The cluster has two voters":  func(e *examination) { e.Members[2].Role = RoleClient },
		"warning redundancy: One more failure":            func(e *examination) { e.Raft.Tolerates = 0 },
		"warning lag: b is 50000 log entries behind":      func(e *examination) { e.Raft.Lag = map[string]uint64{"b": 50_000, "c": 3} },
		"note member_failed: d is listed as failed":       func(e *examination) { e.Members[3].State = membership.StateFailed },
		"warning no_data_directory: b is voting": func(e *examination) {
			e.Members[1].Note.NoDir, e.Members[3].Note.NoDir = true, true
			e.Members[2].Note.NoDir, e.views[2].InMemory = true, true
		},
		`note zones: Zone "x" has 2 of the 3`:         func(e *examination) { e.Members[0].Zone, e.Members[1].Zone, e.Members[2].Zone = "x", "x", "y" },
		"warning unreachable: d is listed as alive":   func(e *examination) { e.views[3].err = errors.New("timeout") },
		"error replica_failed: The replica of b":      func(e *examination) { e.views[1].Err = "checksum mismatch" },
		"error disk_full: The disk of b":              func(e *examination) { e.views[1].Raft.DiskFull = true },
		"error backup_undecodable: b cannot decode":   func(e *examination) { withBackups(e, 4, 0).Undecodable = "shop/1.backup" },
		"warning backup_failed: b cannot use":         func(e *examination) { withBackups(e, 4, 0).Err = "denied" },
		"error backup_old: No backup has been saved":  func(e *examination) { withBackups(e, 4, time.Hour) },
		"warning backup_settings: c, d are voting or": func(e *examination) { withBackups(e, 2, 0); e.Members[3].Role = RoleStandby },
		"error claim: All calls wait: the cluster is strict": func(e *examination) {
			e.NoQuorum, withBackups(e, 4, 0).Suspended = consensus.ErrNoQuorum, "the cluster is strict"
		},
		"warning backup_conflict: Two clusters have":   func(e *examination) { withBackups(e, 4, 0).Conflict = "a file" },
		"warning backup_overdue: The leader's backups": func(e *examination) { withBackups(e, 4, 0).StandsIn = true },
		"warning backup_slow: A backup takes":          func(e *examination) { withBackups(e, 4, 0).TooSlow = true },
		"error restore: All calls wait until b":        func(e *examination) { withBackups(e, 3, time.Hour).Restoring, e.NoQuorum = true, errors.New("timeout") },
		"error storage_blocked: A file operation of b fails and is being retried: too many open files.": func(e *examination) {
			e.views[1].Raft.StorageBlocked = "too many open files"
		},
		"error address_lost: The machine of b":            func(e *examination) { e.views[1].AddressLost = "lost" },
		"error directory_lost: The files":                 func(e *examination) { e.views[1].DirLost = "lost" },
		"warning tcp: b reaches its peers over TCP":       func(e *examination) { e.views[1].TCP = "always" },
		"warning socket: The UDP socket of b":             func(e *examination) { e.views[1].SocketShortage = "no buffer space available" },
		"warning standbys: The cluster lacks 1 standby":   func(e *examination) { e.Raft.MissingStandbys = []string{"d"} },
		"warning not_ready: d is not ready: behind.":      func(e *examination) { e.views[3].NotReady = "ready: behind: context deadline exceeded" },
		"in the last 5 minutes: x, y (by a, b).":          func(e *examination) { e.views[0].Strangers, e.views[1].Strangers = []string{"x"}, []string{"x", "y"} },
		"warning pace: ":                                  func(e *examination) { e.views[2].Pace = "WAN" },
		"error diverged: c and d have different states":   func(e *examination) { e.views[3].Raft.Hash = 2 },
		"warning clock: The clock of b is 1m0s ahead":     func(e *examination) { e.views[1].Time = e.views[1].Time.Add(time.Minute) },
		"warning clock: The leader's clock is 30s behind": func(e *examination) { e.State.WallClock.Behind = 30 * time.Second },
		"note upgrade: b is running an older build":       func(e *examination) { e.Members[1].BuildLevel = 1 },
		`warning limit: 81 of 100 are used of the limit "keys"`: func(e *examination) {
			e.State.Limits = []node.LimitUsage{{Name: node.LimitKeys, Max: 100, Used: 81, Hard: true}, {Name: node.LimitIdleNames, Max: 1, Used: 1}}
		},
		`a worker cannot decode, such as d7.`:           waiting(workqueue.WaitUndecodable, 1),
		`note queue_restored: Queue "mail"`:             waiting(workqueue.WaitRestore, 0),
		`has waited for 1h0m. Because.`:                 waiting(workqueue.WaitRate, 0),
		`note queue_paused: Queue "mail"`:               queue(node.QueueReport{Paused: true, Oldest: time.Hour}),
		`warning queue_stalled: Queue "mail"`:           queue(node.QueueReport{Ready: 1, Oldest: time.Hour}),
		`warning queue_backlog: Queue "mail"`:           queue(node.QueueReport{Ready: 1, Running: 1, Oldest: time.Hour}),
		`warning lost_together_tasks: Queue "mail"`:     queue(node.QueueReport{LostTogether: 2}),
		`warning schedule_overdue: Queue "mail"`:        queue(node.QueueReport{OverdueSchedules: 1}),
		`note dead_tasks: Queue "mail" has 2 dead task`: queue(node.QueueReport{Dead: 2}),
		"note memory_unlimited: The state takes 64 MiB": func(e *examination) {
			e.State.Limits = []node.LimitUsage{{Name: node.LimitMemoryBytes, Max: 1 << 40, Used: 64 << 20, Hard: true}}
		},
		`warning lock_wait: d has held "cron" for 1h0m`: func(e *examination) {
			old := []lock.Owner{{Node: "d", Since: e.now.Add(-time.Hour)}}
			e.State.Locks.First = []lock.Info{{Name: "cron", Holders: old, Waiters: old, Waiting: 1}, {Name: "alone", Holders: old}}
		},
	} {
		e := healthyExamination()
		change(e)
		findings := e.diagnose()
		require.Len(t, findings, 1, want)
		require.Contains(t, fmt.Sprintf("%s %s: %s", findings[0].Severity, findings[0].Check, findings[0].Problem), want)
		require.NotEmpty(t, findings[0].Action)
	}
}

func TestDoctorPutsErrorsFirstAndLimitsRepeats(t *testing.T) {
	t.Parallel()
	e := healthyExamination()
	e.Members[3].State = membership.StateFailed
	for range 25 {
		e.State.Limits = append(e.State.Limits, node.LimitUsage{Max: 1, Used: 1, Hard: true})
	}
	findings := e.diagnose()
	require.Len(t, findings, maxRepeats+1)
	require.Contains(t, findings[maxRepeats-1].Problem, "15 more like this")
	require.Equal(t, Note, findings[maxRepeats].Severity)
}

// A paused cluster that regains its store first may give way, and lose its last writes.
func TestDoctorSavesAPausedStateBeforeItRestoresAccessToTheStore(t *testing.T) {
	t.Parallel()
	e := healthyExamination()
	e.NoQuorum, withBackups(e, 4, 0).Suspended = consensus.ErrNoQuorum, forming.Paused+" (generation 2)"
	findings := e.diagnose()
	require.Len(t, findings, 1)
	require.Regexp(t, `backup save .*--stale.*move.*access to the backup store.*voters transfer`, findings[0].Action)
}

package doctor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/operator"
)

// findingOf returns the first finding of a check.
func findingOf(t *testing.T, e *examination, check string) Finding {
	t.Helper()
	e.findings, e.locks = nil, nil
	for _, f := range e.diagnose() {
		if f.Check == check {
			return f
		}
	}
	require.FailNow(t, "no finding", check)
	return Finding{}
}

func TestFlagsAreAddedToEachCommandThatConnects(t *testing.T) {
	t.Parallel()
	action := "Read the node's log, run " + Command("queues resume", "ada's 'clatter q") + " and 'clatter sites', or see 'clatter recover --help'."
	require.Equal(t, `Read the node's log, run 'clatter --cluster "a b" queues resume "ada's 'clatter q"' and 'clatter --cluster "a b" sites', or see 'clatter recover --help'.`,
		WithFlags(action, []string{"--cluster", "a b"}))
}

func TestOnlyADurableQueueGetsACommandAndASubject(t *testing.T) {
	t.Parallel()
	for check, own := range map[string]operator.Attempts{
		"long_attempt":  {Queue: "thumbs", OldestRunning: time.Hour},
		"failing_tasks": {Queue: "thumbs", Failing: longStreak},
		"queue_blocked": {Queue: "thumbs", Blocking: 1},
	} {
		e := healthyExamination()
		e.views[0].Attempts = []operator.Attempts{own}
		volatile := findingOf(t, e, check)
		require.Empty(t, volatile.Subject, check)
		require.NotContains(t, volatile.Action, "'clatter", check)

		e.State.Queues.First = []node.QueueReport{{Name: "thumbs", Running: 1}}
		durable := findingOf(t, e, check)
		require.Equal(t, "thumbs", durable.Subject, check)
		if check == "long_attempt" {
			require.Contains(t, durable.Action, "'clatter tasks list thumbs --state running'")
		}
	}
}

func TestALongWaitNamesItsLockOrSemaphoreButNoIdempotencyKey(t *testing.T) {
	t.Parallel()
	wait := func(name string, permits int) Finding {
		e := healthyExamination()
		old := []lock.Owner{{Node: "d", Since: e.now.Add(-time.Hour)}}
		e.State.Locks.First = []lock.Info{{Name: name, Permits: permits, Holders: old, Waiters: old, Waiting: 1}}
		return findingOf(t, e, "lock_wait")
	}
	l, s, key := wait("db", 0), wait("db", 1), wait(once.Prefix+"card-4111", 0)
	require.Equal(t, []string{"db", "", "db", "semaphore"}, []string{l.Subject, l.Kind, s.Subject, s.Kind})
	require.Contains(t, l.Action, "'clatter locks revoke db'")
	require.Contains(t, s.Action, "'clatter locks revoke db --semaphore'")
	require.NotContains(t, key.Subject+key.Action+key.Public, "4111")
}

func TestTheAdvisedBackupHasANewFileAndNeedsNoQuorumIfThereIsNone(t *testing.T) {
	t.Parallel()
	for _, check := range []string{"backup_old", "directory_lost"} {
		e := healthyExamination()
		e.now, e.views[1].DirLost = time.Date(2030, 4, 5, 6, 7, 8, 0, time.UTC), "lost"
		withBackups(e, 4, time.Hour)
		require.Contains(t, findingOf(t, e, check).Action, "'clatter backup save clatter-20300405-060708.backup'")
		e.now, e.NoQuorum = e.now.Add(time.Second), consensus.ErrNoQuorum
		require.Contains(t, findingOf(t, e, check).Action, "'clatter backup save clatter-20300405-060709.backup --stale'")
	}
}

func TestFinalizeIsAdvisedOnlyWhereItWouldSucceed(t *testing.T) {
	t.Parallel()
	upgraded := func(level int) *examination {
		e := healthyExamination()
		for i := range e.Members {
			e.Members[i].BuildLevel = level
		}
		return e
	}
	const finalize = "'clatter version finalize'"
	e := upgraded(version.Newest)
	require.Contains(t, findingOf(t, e, "upgrade").Action, finalize)
	e.Members[0].Note.FinalizeAfter = -1
	require.NotContains(t, findingOf(t, e, "upgrade").Action, "Wait")
	e.Members[2].State = membership.StateFailed
	require.Contains(t, findingOf(t, e, "upgrade").Action, "Start or remove c first")
	require.NotContains(t, findingOf(t, upgraded(version.Newest-1), "upgrade").Action, finalize)

	e = upgraded(version.Newest)
	e.NoQuorum = consensus.ErrNoQuorum
	e.checkVersions()
	require.Empty(t, e.findings, "a cluster that serves no calls may only be waiting for its backup")
}

func TestFailedMembersThatDelayFinalizingAreNamed(t *testing.T) {
	t.Parallel()
	for want, m := range map[string]Member{
		"x is holding it": {Note: membership.Note{FinalizeAfter: -1}},
		"x is listed as failed with an older build": {BuildLevel: 1},
		"x is listed as failed with a longer":       {Note: membership.Note{FinalizeAfter: 1 << 50}},
	} {
		e := healthyExamination()
		m.Name, m.State, m.Role = "x", membership.StateFailed, RoleClient
		e.Members = append(e.Members, m)
		require.Contains(t, e.finalizeDelays(version.Newest), want)
	}
}

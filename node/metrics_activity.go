package node

import "github.com/clatter-go/clatter/internal/access"

// metrics adds what the node itself has done.
func (a *Activity) metrics(t *exposition) {
	locks := tableOf(t, a.Locks, func(l LockActivity) []string { return []string{l.Kind, l.Class} }, "kind", "class")
	locks.histogram("clatter_lock_wait_seconds", "Time that this node's successful acquisitions took.",
		func(l LockActivity) Histogram { return l.Wait })
	locks.histogram("clatter_lock_hold_seconds", "Duration of this node's holds that have ended.",
		func(l LockActivity) Histogram { return l.Hold })
	locks.add("gauge", "clatter_lock_oldest_hold_seconds", "Age of this node's oldest current hold; 0 if there is none.",
		func(l LockActivity) float64 { return l.Oldest.Seconds() })
	t.family("counter", "clatter_lock_failed_total", "Acquisitions of this node that failed.", "kind", "class", "reason")
	for _, l := range a.Locks {
		t.sample(float64(l.Failed.Busy), l.Kind, l.Class, "busy")
		t.sample(float64(l.Failed.Timeout), l.Kind, l.Class, "timeout")
		t.sample(float64(l.Failed.Deadlock), l.Kind, l.Class, "deadlock")
		t.sample(float64(l.Failed.Other), l.Kind, l.Class, "other")
	}
	locks.add("counter", "clatter_lock_lost_total", "Holds of this node whose lease ended before they were unlocked.",
		func(l LockActivity) float64 { return float64(l.Lost) })
	locks.add("counter", "clatter_lock_retaken_total", "Acquisitions of a lock that this node had retained.",
		func(l LockActivity) float64 { return float64(l.Retaken) })
	locks.add("gauge", "clatter_lock_pending_releases", "Unanswered releases of this node that no caller waits for.",
		func(l LockActivity) float64 { return float64(l.PendingReleases) })

	t.family("counter", "clatter_election_won_total", "Application elections that this node has won.", "class")
	for _, l := range a.Locks {
		if l.Kind == "election" {
			t.sample(float64(l.Wait.Count()), l.Class)
		}
	}

	t.family("counter", "clatter_raft_leader_changes_total", "New Raft leaders and terms that this node has seen, after the first.")
	t.sample(float64(a.LeaderChanges))
	t.family("counter", "clatter_raft_leaderless_seconds_total", "Time that this node was in touch with no Raft leader.")
	t.sample(a.Leaderless.Seconds())

	t.family("counter", "clatter_denied_total", "Requests that this node has refused for lack of a permission.", "action")
	for _, action := range access.Actions {
		if count, ok := a.Denied[action]; ok {
			t.sample(float64(count), string(action))
		}
	}

	calls := tableOf(t, a.Calls, func(c CallActivity) []string { return []string{c.Op} }, "op")
	calls.histogram("clatter_call_seconds", "Duration of this node's calls to the cluster, retries included.",
		func(c CallActivity) Histogram { return c.Took })

	queues := tableOf(t, a.Queues, func(q QueueActivity) []string { return []string{q.Queue} }, "queue")
	queues.histogram("clatter_task_delay_seconds", "Time from submit to the first attempt on this node, a requested delay included.",
		func(q QueueActivity) Histogram { return q.Delay })
	queues.histogram("clatter_task_run_seconds", "Duration of the attempts that ran on this node.",
		func(q QueueActivity) Histogram { return q.Run })
	t.family("counter", "clatter_task_attempts_total", "Attempts that have ended on this node.", "queue", "outcome")
	for _, q := range a.Queues {
		t.sample(float64(q.Attempts.Done), q.Queue, "done")
		t.sample(float64(q.Attempts.Failed), q.Queue, "failed")
		t.sample(float64(q.Attempts.Dead), q.Queue, "dead")
		t.sample(float64(q.Attempts.Discarded), q.Queue, "discarded")
		t.sample(float64(q.Attempts.Snoozed), q.Queue, "snoozed")
		t.sample(float64(q.Attempts.Interrupted), q.Queue, "interrupted")
		t.sample(float64(q.Attempts.Overloaded), q.Queue, "overloaded")
		t.sample(float64(q.Attempts.Undecodable), q.Queue, "undecodable")
	}

	queues.add("gauge", "clatter_task_oldest_running_seconds",
		"Age of the oldest attempt that runs on this node; 0 if there is none.",
		func(q QueueActivity) float64 { return q.OldestRunning.Seconds() })
	queues.add("gauge", "clatter_task_blocking_handlers",
		"Hung handlers on this node that keep other tasks from starting, because a limit of 1 or a strict pool applies.",
		func(q QueueActivity) float64 { return float64(q.Blocking) })
	queues.add("counter", "clatter_task_dead_dropped_total",
		"Dead tasks that a limit has dropped early. The Raft leader counts those of durable queues.",
		func(q QueueActivity) float64 { return float64(q.DeadDropped) })
	queues.add("gauge", "clatter_task_volatile_dead_ratio",
		"Use of the limit on the dead tasks of a volatile queue. The oldest are dropped at 1.",
		func(q QueueActivity) float64 { return float64(q.DeadPercent) / 100 })
	queues.add("gauge", "clatter_task_volatile_lost_together",
		"Volatile tasks of this node that have lost three workers together, the last one within an hour.",
		func(q QueueActivity) float64 { return float64(q.LostTogether) })
	queues.add("counter", "clatter_task_checkpoints_refused_total", "Checkpoints that a limit has refused. The Raft leader counts them.",
		func(q QueueActivity) float64 { return float64(q.CheckpointsRefused) })
	queues.add("counter", "clatter_task_key_full_total", "Submits of this node that were refused because their fair key was at its MaxReadyPerKey or its share.",
		func(q QueueActivity) float64 { return float64(q.KeyFull) })
	queues.add("counter", "clatter_task_children_repeated_total",
		"Tasks that the queue's handlers submit again, because a refusal has restarted them without a new checkpoint.",
		func(q QueueActivity) float64 { return float64(q.ChildrenRepeated) })
	queues.add("counter", "clatter_task_carry_dropped_total", "Tasks that this node submitted without their trace context.",
		func(q QueueActivity) float64 { return float64(q.CarryDropped) })
}

package workqueue

// FairKey puts the task in a group, such as a tenant, that takes turns with the other groups of the
// queue: of the ready tasks of one [Priority], each key gets one start per round. The tasks without
// a key count as one group. [Config] can limit the concurrency, the rate and the backlog of each key, and
// [Queue.OverrideKey], [Queue.PauseKey] and [Queue.DeleteKey] act on one.
//
// Each priority has its own round. A key uses its turn when a node claims its task, for all its tasks that this node
// could run, so more sets of labels earn it no more turns. If the node hands the task back unstarted, for example
// because the assignment was lost in a change of leader, the key waits for the next round. A task that has lost its
// worker goes out of turn.
//
// Those limits do not apply to tasks without a key, and a key at its limit delays no other. One key gets at most four
// fifths of the default MaxReady and of the cluster's memory for tasks. A MaxReady that you set is shared by all keys.
//
// Durable queues only.
func FairKey(key string) TaskOption {
	return func(s *spec) {
		d := s.demand()
		s.constrain(fairKeyOption, "FairKey", d.FairKey == key)
		d.FairKey, d.HasFairKey = key, true
	}
}

// UniqueUntilStarted is [Unique] until the task is first given to a node. A submit that gets
// [ErrDuplicate] is thus always followed by a start of the task that has the key, unless that task
// is cancelled or expires. With a [Delay] it merges a burst of submits into one run with the first
// payload; [Debounce] keeps the last. Add an [OrderKey] to keep that run from overlapping the one before.
//
// Durable queues only.
func UniqueUntilStarted(key string) TaskOption {
	return func(s *spec) {
		s.constrain(uniqueOption, "Unique", s.Unique == key && s.UntilStart)
		s.Unique, s.Window, s.keyed, s.UntilStart = key, 0, true, true
	}
}

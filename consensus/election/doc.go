// Package election runs a job on one node of a cluster at a time.
//
// Call Keep with the same name on every node that can do the job:
//
//	// n is a *node.Node. Keep blocks until ctx ends or the node closes.
//	err := n.Election("compactor").Keep(ctx, func(ctx context.Context, l *election.Leadership) error {
//		return compact(ctx, l.Epoch()) // ctx ends before another node leads
//	})
//
// One node leads and runs the job, and the others wait in arrival order. Any node can lead, whether or
// not it is a voter or the Raft leader.
//
//   - [Election.Keep] campaigns again whenever the job returns or panics, or the leadership is lost.
//   - [Election.Run] campaigns again after a lost leadership, but returns the job's result.
//   - [Election.Campaign] returns a [Leadership] that you resign yourself.
//   - [Leadership.Announce] publishes a value, such as the leader's address. Any node can read it with
//     [Election.Leader], or follow it with [Election.Observe].
//   - [WithPreference] moves a candidate ahead of others, and [Election.Transfer] hands the leadership to one.
//
// Elections and leaderships are safe for concurrent use.
//
// # Changes of leader
//
// The next candidate leads:
//
//   - at once, when the leader resigns or its job returns, and when its node leaves and it has stopped;
//   - after a Transfer, when the leader has resigned or its lease has ended;
//   - after a crash or a partition, when the leader's session has expired. That takes 1.1 times its TTL,
//     which is 11 s by default, plus any time without a Raft leader and a second for each change of it.
//     If the leader's node restarts on its data directory, the wait ends at once.
//
// The old leader's context ends first, so pass it to everything that the job does. A job that ignores
// it can still be working beside the next leader. [Leadership.Epoch] increases with each leadership and
// is a fencing token: a resource that refuses a smaller epoch than it has seen is safe from such a job.
//
// An election is a lock whose holder announces a value, so what package [lock] says about leases, fencing,
// a lost quorum and limits applies here too. If a full cluster has no space for a longer value, Announce
// returns [consensus.ErrOverloaded] and the earlier value stays.
//
// The manual has a [guide] to this package.
//
// [guide]: https://github.com/clatter-go/clatter/blob/main/docs/guides/locks.md
package election

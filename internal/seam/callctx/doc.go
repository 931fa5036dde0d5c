// Package callctx holds the facts that a context carries from a caller down to the consensus client.
//
//   - That it belongs to a task handler. A node that leaves uses this to tell the locks that a running
//     handler has taken from those that it may release.
//   - The headroom of calls that may exceed the cluster's limits, because a full cluster needs them to
//     free itself. Sessions copy it into each command.
//   - The moment from which the task delays and deadlines of a command count. The client tells the
//     cluster how long ago that was, so that a wait for a session or a quorum does not move them.
//   - That the consumer of a watch never changes the bytes of its events. A local replica then shares
//     them between watches instead of copying them for each.
//   - The timeout of a remote worker's attempt, which only the queue reads.
//   - The attempt that makes a submit, so that the queue notices handlers that repeat their children.
//   - The shard functions under which a request is served, whose end stops it also after a disconnect.
//   - Where a backup store, which has no logger, reports that it cannot sync its directory.
package callctx

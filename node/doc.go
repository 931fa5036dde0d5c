// Package node makes your process a member of a cluster that shares locks, leader elections, keys,
// rate limits and task queues. There is no server to run.
//
// [Run] starts a node and calls your functions. It leaves the cluster when all of them have returned
// or one has failed, when ctx ends, or on SIGINT or SIGTERM:
//
//	cfg := node.Config{
//		Name:       "a",
//		Listen:     "10.0.0.1:7946",
//		Dir:        "/var/lib/app/clatter",
//		Join:       []string{"10.0.0.1:7946", "10.0.0.2:7946", "10.0.0.3:7946"},
//		Expect:     3,
//		SecretFile: "/etc/app/clatter.secret",
//	}
//	return node.Run(ctx, cfg, func(ctx context.Context, n *node.Node) error {
//		err := n.Mutex("invoice/42").Do(ctx, func(ctx context.Context, h *lock.Hold) error {
//			return sendInvoice(ctx, h.Token()) // ctx ends before another node gets the lock
//		})
//		if err == nil {
//			<-ctx.Done() // stay a member, because the other nodes need this one's vote
//		}
//		return err
//	})
//
// Give each node its own Listen and Dir, and all of them the same Join, Expect and secret. The zero [Config] is a
// cluster of one, in memory, and [ConfigFromEnv] reads a Config from CLATTER_ variables. To handle signals yourself,
// call [Start], and [Node.Leave] before the process exits.
//
//   - [Node.Mutex], [Node.RWMutex], [Node.Semaphore] and [Node.LockAll] are locks, and [Node.Election] chooses a leader.
//   - [Node.KV] stores keys, [Node.Counter] counts, and [Node.Limiter] limits rates.
//   - [Node.Session] opens a lease of your own. [Node.Latch] and [Node.Barrier] let nodes wait for each other.
//   - [Node.Members] and [Node.Events] report the other nodes.
//   - [workqueue.Open] opens a task queue on a node.
//   - [Node.Handler] serves probes and metrics, and [Node.Admin] has the calls for operators.
//
// A [Node] is safe for concurrent use. It never panics or exits the process.
//
// # Roles
//
// Nodes find each other by gossip, over one port each. Three of them by default, the voters, agree
// on every write by Raft. The cluster chooses the voters, and replaces one that fails. Every node can
// make every call, whatever its role. A node whose disk fails stops voting and continues as a client.
//
// # Failures
//
// Without a majority of the voters, a call waits until the majority is back or its context ends, so
// give calls a deadline. The error then matches [consensus.ErrNoQuorum] if nothing has happened.
// It is a [*consensus.UnknownError] if the call may have taken effect, and [consensus.Retry] finds
// out whether it has.
//
// The manual begins at docs/README.md in the repository. docs/concepts.md explains the terms,
// docs/production.md has a complete service, and docs/reference/limits.md lists the limits.
package node

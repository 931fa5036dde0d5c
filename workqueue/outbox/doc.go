// Package outbox submits a task, or starts a saga, if and only if an SQL transaction commits.
//
// [Submit] and [Start] insert one row in the caller's transaction, and need no quorum. [Outbox.Run]
// turns each committed row into exactly one task. Handlers still run at least once.
//
// It works on PostgreSQL, MariaDB and SQLite with the caller's driver, and uses no prepared
// transactions and no session state. See the [manual] for failovers, restores and monitoring.
//
// A row is parked if its predecessor is forgotten, its group has ended, its saga ID or OnceKey was used
// for something else, or it is damaged. It waits if an option needs a newer cluster version. Rows that wait for one
// queue or fair key do not hold up the others. A row with a OnceKey takes a commit of its own. Rows keep their trace
// context, and their delays and deadlines depend on the clocks of both the submitter and the relay.
//
// Each table has two keys under "clatter.outbox/". Delete them only after the table is retired, because a
// cluster without them counts as new, and gets all kept rows again.
//
// A handler that has waited in a flush for a second stores a third key, which expires after 10 s. While it
// exists, relays on all nodes submit that queue's rows with a handler's headroom, whoever inserted them.
// They do so only while the queue has no ready task. The handler's node needs write access to the outbox's name, and
// the relay read access to the queue.
//
// [manual]: https://github.com/clatter-go/clatter/blob/main/docs/guides/outbox.md
package outbox

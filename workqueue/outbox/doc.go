// Package outbox submits a task, or starts a saga, if and only if an SQL transaction commits.
//
// [Submit] and [Start] insert one row in the caller's transaction, and need no quorum. [Outbox.Run]
// turns each committed row into exactly one task. Handlers still run at least once.
//
// It works on PostgreSQL, MariaDB and SQLite with the caller's driver, and uses no prepared
// transactions and no session state. See docs/outbox.md for failovers, restores and monitoring.
package outbox

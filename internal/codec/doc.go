// Package codec encodes the messages and the snapshots of the state machine.
//
// A type describes its layout once, in a Fields method that passes each field to a [Coder]. The same
// method writes and reads. A [StreamReader] reads a large snapshot in pieces, and a [View] writes one while
// log entries are still being applied.
//
// Only this package touches a coder's buffer, because a reader of a stream has just a part of its
// input at hand. A test in internal/test/tidy checks that.
//
// The encoding is stored in logs, snapshots and backups, so it never changes.
package codec

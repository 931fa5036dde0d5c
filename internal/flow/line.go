// Package flow keeps bulk data from delaying leases, and overload from wasting capacity. It sorts
// commands into lines, limits the bytes in flight to what arrives within a given time, and chooses
// which waiting call goes next. Clients and the leader both use it. It has no goroutines, clocks or I/O.
package flow

import (
	"bytes"

	"github.com/clatter-go/clatter/internal/command"
)

// Line is the queue in which a command waits. Commands of one line keep their order.
type Line uint8

// The lines, in the order in which their commands stand in a log entry.
const (
	Prompt Line = iota // sessions and locks, which never wait behind the other lines
	Writes             // keys, counters, limiters and everything else that is in neither other line
	Bulk               // tasks
	Lines              // the number of lines
)

// maxPrompt is the size above which a lock request counts as data. A candidate's value can have 64 KiB.
const maxPrompt = 4 << 10

// LineOf returns the line of an encoded command of the given size.
func LineOf(op command.Op, size int) Line {
	switch {
	case op.Ledger():
		return Bulk
	case op.Urgent(), op.LeaderOnly(), op == command.OpOpenSession, op == command.OpEndSession:
		return Prompt
	case size <= maxPrompt && op != command.OpAnnounce && (op.Locks() || op == command.OpAdmit):
		return Prompt
	}
	return Writes
}

// Barrier returns a command that changes nothing and never takes an express lane, so its answer
// arrives behind all events that the leader has sent before. It is a renewal of no sessions.
func Barrier() command.Cmd {
	return command.Cmd{Op: command.OpKeepAlive, Body: command.Encode(&command.KeepAlive{})}
}

var barrier = Barrier()

// IsBarrier reports whether cmd is a [Barrier].
func IsBarrier(cmd *command.Cmd) bool {
	return cmd.Op == barrier.Op && bytes.Equal(cmd.Body, barrier.Body)
}

// Releases reports whether a command lets others in where its sender held a lock. Such a command
// stays behind earlier writes unless the sender knows that they do not depend on it (protocol 38).
func Releases(op command.Op) bool {
	return op == command.OpRelease || op == command.OpDowngrade || op == command.OpCloseSession || op == command.OpSuspend
}

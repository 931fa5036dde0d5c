// Package probation holds the constants and arithmetic by which durable and volatile queues find a task that crashes
// its worker (protocol 26). Packages tasktable and volatile apply them, each to its own record of a task.
//
// A task is a suspect only when its next loss may kill it, and a running suspect is on probation: its worker gets no
// other task that has lost a worker, so that a crash points at one task. With the default MaxCrashes, tasks that were
// lost together are treated as follows:
//
//  1. After its third crash, a task starts on a short probation, because plain restarts also make
//     suspects. It finds a task that crashes its worker at once.
//  2. Further probations are long: twice the time that the task has run before a crash, and then at least
//     5, 20, 80... minutes. Tasks that crash a worker only together are thus spread out, until one ends
//     before too many have started.
//  3. A crash on probation kills the task, unless another task that had lost a worker ran beside it. It
//     then goes first among the waiting tasks, and dies from its seventh crash on, unless it has survived
//     its previous long probation.
//  4. The count is reset only well after a long probation.
//
// Long probations run one after another on each node, so four restarts an hour apart cost two hours for each task
// that does not end sooner. The likeliest culprit is tried first only within its queue, priority and fair key, so it
// is found later if there are several of those. A culprit with the lowest priority can hold the others up for almost
// two hours. After a partition, tasks that had passed their probation wait behind the remaining ones.
//
// No rule suits every case, because restarts give the same evidence as tasks that crash together, and a bad
// deploy the same as many crashing tasks. Measure any change with package crashtest. The state machine uses
// this package, so a change also needs a new cluster version.
//
// Times are in nanoseconds, as in the state machine. The argument longest is the longest time for which the task has
// run before a loss, and crashesLeft is its queue's MaxCrashes minus its crashes.
package probation

import "math"

const (
	second = 1_000_000_000
	minute = 60 * second
)

const (
	// Short is the length of the first probation.
	Short = second

	// AbsenceWait is for how long a task that its losses would kill is withheld, while one of the lost workers may
	// still return. It is limited because a crashed process may be replaced by one with another name.
	AbsenceWait = 5 * minute

	// SparedCrashes is how many crashes beyond MaxCrashes a task gets beside another task that has lost a worker.
	SparedCrashes = 2

	repeated       = 5 * minute  // the least length of the second long probation
	maxGrowthSteps = 6           // how often that length is quadrupled, which makes two weeks
	resetMargin    = 10 * minute // see ResetAfter
)

// Long returns the length of a long probation.
func Long(longest uint64, crashesLeft int) uint64 {
	length := Short + min(2*longest, math.MaxUint64-Short)
	if repeats := -crashesLeft; repeats > 0 {
		length = max(length, uint64(repeated)<<(2*min(repeats-1, maxGrowthSteps)))
	}
	return length
}

// ResetAfter returns the time from the end of a long probation until the task's losses are forgotten. An earlier
// loss counts, because the tasks that started after the probation may crash together with it.
func ResetAfter(longest uint64) uint64 { return resetMargin + 2*longest }

// SameCause reports whether a loss after the task has run for the given time may have the cause of its earlier
// losses. A much later one has another cause.
func SameCause(ran, longest uint64) bool { return ran/2 < longest }

// SparedTo returns the value to record for Survived when a task with that many crashes outlasts a long probation.
func SparedTo(crashes uint8) uint8 { return min(crashes, math.MaxUint8-1) + 1 }

// Survived reports whether a task has outlasted a long probation, and has crashed at most once since. Without that
// limit, a task that crashes by itself could be spared forever. It compares counts, so that a refund restores it.
func Survived(crashes, sparedTo uint8) bool { return sparedTo > 0 && crashes <= sparedTo }

// Spared reports whether a task gets another probation after a crash beside another task that had lost a worker,
// because the two may crash only together.
func Spared(survived bool, crashesLeft int) bool { return survived || crashesLeft > -SparedCrashes }

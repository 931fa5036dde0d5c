package machine

import "math"

// FirstDeadline returns the earliest deadline of a session. Unlike [Machine.Expirable] it is exact,
// and visits every session.
func (m *Machine) FirstDeadline() (clock uint64, some bool) {
	clock = math.MaxUint64
	for _, s := range m.sessions.deadlines {
		clock = min(clock, s.Deadline)
	}
	return clock, len(m.sessions.deadlines) > 0
}

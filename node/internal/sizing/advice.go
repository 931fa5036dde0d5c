package sizing

import (
	"fmt"
	"strings"
)

// String describes the problem in a clause.
func (p Problem) String() string {
	return [...]string{
		None:          "the memory is sufficient",
		NothingKnown:  "memory_bytes is not set and the available memory is unknown, so the state can outgrow it without a warning",
		LooseGoLimit:  "GOMEMLIMIT is too high, so garbage can take the process beyond its container's limit",
		LimitTooHigh:  "memory_bytes is too high for the available memory, which can run out before any call is refused",
		Unlimited:     "memory_bytes is not set and was not derived, so the state can outgrow the memory of all voters at once",
		StateTooLarge: "the state is too large for the available memory, so the process may be killed, also after a restart",
	}[p]
}

// String lists the limits.
func (p Process) String() string {
	parts := []string{"no known container limit", "no GOMEMLIMIT"}
	if p.Container != 0 {
		parts[0] = "container or machine " + Format(p.Container)
	}
	if p.GoLimit != 0 {
		parts[1] = "GOMEMLIMIT=" + Format(p.GoLimit)
	}
	if p.NoDir {
		parts = append(parts, "no data directory")
	}
	return strings.Join(parts, ", ")
}

// Grant names the memory that each replica needs for a limit. GOMEMLIMIT matters only to a process that sets it.
func (p Process) Grant(limit int64) string {
	need := p.Need(limit)
	text := fmt.Sprintf("each voter and standby at least %s of memory", Format(need.Container))
	if p.GoLimit != 0 {
		text += " with GOMEMLIMIT=" + Format(need.GoLimit)
	}
	return text
}

// Advice names the values that solve the problem that Check finds, in whole sentences.
func (p Process) Advice(state int64, inForce Limit) string {
	const ownNeeds = " These values leave out what your own program needs."
	limit, fit := inForce.Bytes, p.Fit()
	switch {
	case inForce.Derived:
		return "Give " + p.Grant(max(limit, state)) + "." + ownNeeds
	case p.Check(state, inForce) == LooseGoLimit:
		return fmt.Sprintf("Remove GOMEMLIMIT, or set GOMEMLIMIT=%s.", Format(max(fit.GoLimit, p.Need(limit).GoLimit))) + ownNeeds
	}

	want := limit
	if limit == 0 || state > limit {
		want = RoomFor(state)
	}
	grow := p.Grant(want)
	if want != limit {
		grow += fmt.Sprintf(", and run '%s'", SetCommand(want))
	}
	if fit.MemoryBytes == 0 || (limit != 0 && limit <= fit.MemoryBytes) {
		return "Give " + grow + "." + ownNeeds
	}

	set := fmt.Sprintf("'%s'.", SetCommand(fit.MemoryBytes))
	if p.GoLimit > fit.GoLimit {
		set = fmt.Sprintf("'%s', and use GOMEMLIMIT=%s.", SetCommand(fit.MemoryBytes), Format(fit.GoLimit))
	}
	if Fills(state, fit.MemoryBytes) {
		return "Give " + grow + ". If you cannot add memory, let any backlog drain, " +
			"because a limit that the data already exceeds also refuses the writes of task handlers. Then run " +
			set + ownNeeds
	}

	advice := "Run " + set
	if want > fit.MemoryBytes {
		advice += " To store more than that allows, give " + grow + "."
	}
	return advice + ownNeeds
}

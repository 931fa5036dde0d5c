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
		NoGoLimit:     "GOMEMLIMIT is not set, so garbage can take this process far beyond the limit memory_bytes",
		LooseGoLimit:  "GOMEMLIMIT is not set or too high, so garbage can take the process beyond its container's limit",
		LimitTooHigh:  "memory_bytes is too high for the available memory, which can run out before any call is refused",
		Unlimited:     "memory_bytes is not set, so the state can outgrow the memory of all voters at once",
		StateTooLarge: "the state is too large for the available memory, so the process may be killed, also after a restart",
	}[p]
}

// String lists the limits.
func (p Process) String() string {
	parts := []string{"no known container limit", "no GOMEMLIMIT"}
	if p.Container != 0 {
		parts[0] = "container " + Format(p.Container)
	}
	if p.GoLimit != 0 {
		parts[1] = "GOMEMLIMIT=" + Format(p.GoLimit)
	}
	if p.NoDir {
		parts = append(parts, "no data directory")
	}
	return strings.Join(parts, ", ")
}

// Advice names the values that solve the problem that Check finds, in whole sentences.
func (p Process) Advice(state, limit int64) string {
	const ownNeeds = " These values leave out what your own program needs."
	problem, fit := p.Check(state, limit), p.Fit()
	if problem == NoGoLimit || problem == LooseGoLimit {
		return fmt.Sprintf("Set GOMEMLIMIT=%s.", Format(max(fit.GoLimit, p.Need(limit).GoLimit))) + ownNeeds
	}

	want := limit
	if limit == 0 || state > limit {
		want = RoomFor(state)
	}
	need := p.Need(want)
	grow := fmt.Sprintf("each voter and standby at least %s of memory with GOMEMLIMIT=%s", Format(need.Container), Format(need.GoLimit))
	if want != limit {
		grow += fmt.Sprintf(", and run '%s'", SetCommand(want))
	}
	if fit.MemoryBytes == 0 || (limit != 0 && limit <= fit.MemoryBytes) {
		return "Give " + grow + "." + ownNeeds
	}

	set := fmt.Sprintf("'%s', and use GOMEMLIMIT=%s.", SetCommand(fit.MemoryBytes), Format(fit.GoLimit))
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

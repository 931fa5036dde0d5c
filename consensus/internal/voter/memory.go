package voter

import (
	"log/slog"
	"math"
	"runtime/debug"
)

// memoryMonitor warns if the process's GOMEMLIMIT does not match the cluster's memory limit. It
// belongs to the applier.
type memoryMonitor struct{ checked uint64 }

// observe takes the cluster's limit, or 0 if none is set. It warns once for each value.
func (m *memoryMonitor) observe(log *slog.Logger, limit uint64) {
	if limit == m.checked {
		return
	}
	if m.checked = limit; limit != 0 {
		warnOfMemory(log, limit, debug.SetMemoryLimit(-1))
	}
}

// warnOfMemory applies the rule of docs/limits.md to the runtime's limit.
func warnOfMemory(log *slog.Logger, limit uint64, runtimeLimit int64) {
	switch need := limit + limit/2 + 128<<20; {
	case runtimeLimit == math.MaxInt64:
		log.Warn("consensus: GOMEMLIMIT is not set, so garbage can take this process far beyond the limit memory_bytes", "memory_bytes", limit, "recommended", need)
	case uint64(runtimeLimit) < need:
		log.Warn("consensus: GOMEMLIMIT is too low for the limit memory_bytes: raise the first or lower the second",
			"memory_bytes", limit, "GOMEMLIMIT", runtimeLimit, "recommended", need)
	}
}

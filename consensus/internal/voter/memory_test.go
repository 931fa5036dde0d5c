package voter

import (
	"log/slog"
	"math"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAGOMEMLIMITThatDoesNotMatchTheMemoryLimitIsLogged(t *testing.T) {
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, nil))
	warnOfMemory(log, 1<<30, 1664<<20)
	require.Empty(t, out.String())
	warnOfMemory(log, 1<<30, 1663<<20)
	require.Contains(t, out.String(), "too low")

	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	var monitor memoryMonitor
	for _, limit := range []uint64{0, 1 << 30, 1 << 30, 2 << 30} {
		monitor.observe(log, limit)
	}
	require.Equal(t, 2, strings.Count(out.String(), "is not set"))
}

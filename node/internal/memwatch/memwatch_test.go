package memwatch

import (
	"context"
	"log/slog"
	"math"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam/localstate"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node/internal/sizing"
)

func exampleMonitor(log *logtest.Buffer) *Monitor {
	return &Monitor{Log: slog.New(slog.NewTextHandler(log, nil)), Limits: func() (int64, int64) { return 512 << 20, 358 << 20 }}
}

func TestAWarningIsRepeatedOnlyAfterGrowthOrAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		var state atomic.Int64
		go exampleMonitor(&log).Run(t.Context(), func() localstate.Position { return localstate.Position{Cluster: 1, StateBytes: state.Load()} })
		for _, step := range []struct{ mib, lines int64 }{{170, 0}, {185, 1}, {170, 1}, {210, 1}, {240, 2}, {260, 3}, {240, 3}, {260, 3}} {
			state.Store(step.mib << 20)
			time.Sleep(time.Second)
			require.EqualValues(t, step.lines, log.Count("WARN"), "%+v", step)
		}
		time.Sleep(remindEvery)
		require.Equal(t, 4, log.Count("WARN"))
	})
}

func TestAFullStateThatFitsIsLoadedAndRestoredWithoutAWarning(t *testing.T) {
	var log logtest.Buffer
	m := exampleMonitor(&log)
	m.BeforeLoad(150 << 20)
	require.Zero(t, log.Count("WARN"))
	require.Equal(t, 1, log.Count("loading a snapshot"))
	require.Equal(t, sizing.None, m.Status(localstate.Position{Cluster: 1, Unseeded: true, StateBytes: 150 << 20}).Problem)
}

func TestTheHostFollowsGOMEMLIMIT(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(before)
	var host Host
	for set, want := range map[int64]int64{math.MaxInt64: 0, 1 << 30: 1 << 30} {
		debug.SetMemoryLimit(set)
		_, got := host.Limits()
		require.Equal(t, want, got)
	}
}

func TestTheLimitIsSetOnceInEachGroup(t *testing.T) {
	var at localstate.Position
	var setIn []uint64
	var log logtest.Buffer
	s := Setter{Want: sizing.Minimum, Log: slog.New(slog.NewTextHandler(&log, nil)), Position: func() localstate.Position { return at }}
	s.SetIfUnset = func(context.Context, int64) (int64, error) {
		setIn = append(setIn, at.Cluster)
		return 0, nil
	}
	for _, group := range []uint64{1, 1, 2, 2} {
		at = localstate.Position{Cluster: group, Votes: true}
		s.step(t.Context())
	}
	require.Equal(t, []uint64{1, 2}, setIn)
	require.Zero(t, log.Count("differs"), "the replica has not applied the limit yet")
}

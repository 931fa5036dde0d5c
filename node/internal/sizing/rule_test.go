package sizing

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSizesByTheRuleHaveNoProblemEvenWhenFull(t *testing.T) {
	for _, p := range []Process{{512 * mib, 358 * mib, false}, {1024 * mib, 768 * mib, true}} {
		require.Equal(t, None, p.Check(150*mib, Limit{Bytes: 150 * mib}), p)
	}
}

func TestEachProblemComesWithValuesToSet(t *testing.T) {
	for _, c := range []struct {
		container, goLimit int64 // all sizes are in MiB
		noDir              bool
		state, limit       int64
		problem            Problem
		advice             string
	}{
		{512, 0, false, 170, 0, None, ""},
		{512, 0, false, 220, 0, Unlimited, "Then run 'clatter limits set memory_bytes 153MiB'."},
		{512, 0, true, 70, 0, Unlimited, "Then run 'clatter limits set memory_bytes 65MiB'."},
		{512, 500, false, 220, 0, Unlimited, "memory_bytes 153MiB', and use GOMEMLIMIT=358MiB"},
		{128, 0, false, 1, 0, None, ""},
		{128, 0, false, 65, 0, StateTooLarge, "468MiB of memory, and run 'clatter limits set memory_bytes 130MiB'"},
		{32, 0, false, 1, 64, LimitTooHigh, "Give each voter and standby at least 344MiB"},
		{512, 358, false, 1, 1024, LimitTooHigh, "2144MiB of memory with GOMEMLIMIT=1664MiB."},
		{0, 1663, false, 1, 1024, LimitTooHigh, "memory_bytes 1023MiB"},
		{512, 358, false, 300, 150, StateTooLarge, "GOMEMLIMIT=1028MiB"},
		{512, 0, false, 1, 150, None, ""},
		{512, 500, false, 1, 150, LooseGoLimit, "set GOMEMLIMIT=358MiB"},
		{8192, 8000, false, 1, 150, None, ""},
		{0, 0, false, 1, 150, None, ""},
		{0, 0, false, 63, 0, None, ""},
		{0, 0, false, 100, 0, NothingKnown, "memory_bytes 200MiB"},
		{0, 230, false, 170, 0, Unlimited, "memory_bytes 340MiB'. If you cannot add memory, let any backlog drain"},
	} {
		p := Process{c.container * mib, c.goLimit * mib, c.noDir}
		assert.Equal(t, c.problem, p.Check(c.state*mib, Limit{Bytes: c.limit * mib}), "%+v", c)
		assert.Contains(t, p.Advice(c.state*mib, Limit{Bytes: c.limit * mib}), c.advice)
	}
}

func TestFollowingTheAdviceEndsTheWarning(t *testing.T) {
	for size := int64(Minimum); size <= 1<<50; size += size / 37 {
		for _, noDir := range []bool{false, true} {
			p := Process{Container: size, NoDir: noDir}
			for _, s := range []Sizes{p.Fit(), p.Need(size)} {
				require.Equal(t, None, Process{s.Container, s.GoLimit, noDir}.Check(s.MemoryBytes, Limit{Bytes: s.MemoryBytes}), "%+v", s)
			}
		}
	}
}

func TestTheDerivedLimitFollowsTheLowerOfContainerAndGOMEMLIMIT(t *testing.T) {
	for p, want := range map[Process]int64{
		{}:                                  0,
		{Container: 512 * mib}:              249,
		{Container: 512 * mib, NoDir: true}: 83,
		{Container: 512 * mib, GoLimit: 200 * mib}: 200,
		{Container: 512 * mib, GoLimit: 900 * mib}: 191,
		{GoLimit: 400 * mib}:                       400,
		{Container: 32 * mib}:                      64,
		{Container: 4 * Unset}:                     Unset/mib - 1,
	} {
		assert.Equal(t, want*mib, p.Derived(), "%+v", p)
	}
}

func TestADerivedLimitIsAProblemOnlyForAReplicaThatTheStateOutgrows(t *testing.T) {
	limit := Limit{Bytes: 249 * mib, Derived: true}
	require.Equal(t, None, Process{Container: 512 * mib}.Check(200*mib, limit))
	standby := Process{Container: 256 * mib}
	require.Equal(t, StateTooLarge, standby.Check(200*mib, limit))
	require.NotContains(t, standby.Advice(200*mib, limit), "limits set", "a typed limit would no longer follow the memory")
}

package sizing

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheExampleManifestsHaveNoProblemEvenWhenFull(t *testing.T) {
	for _, p := range []Process{{512 * mib, 358 * mib, false}, {1024 * mib, 768 * mib, true}} {
		require.Equal(t, None, p.Check(150*mib, 150*mib), p)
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
		{512, 0, false, 100, 0, None, ""},
		{512, 0, false, 103, 0, Unlimited, "memory_bytes 153MiB', and use GOMEMLIMIT=358MiB"},
		{512, 0, true, 50, 0, Unlimited, "memory_bytes 65MiB', and use GOMEMLIMIT=358MiB"},
		{4096, 300, false, 76, 0, Unlimited, "memory_bytes 114MiB', and use GOMEMLIMIT=300MiB"},
		{128, 0, false, 1, 0, None, ""},
		{128, 0, false, 33, 0, StateTooLarge, "348MiB of memory with GOMEMLIMIT=227MiB, and run 'clatter limits set memory_bytes 66MiB'"},
		{32, 0, false, 1, 64, LimitTooHigh, "Give each voter and standby at least 344MiB"},
		{512, 358, false, 1, 1024, LimitTooHigh, "2144MiB of memory with GOMEMLIMIT=1664MiB."},
		{0, 1663, false, 1, 1024, LimitTooHigh, "memory_bytes 1023MiB"},
		{512, 358, false, 300, 150, StateTooLarge, "GOMEMLIMIT=1028MiB"},
		{512, 0, false, 1, 150, LooseGoLimit, "Set GOMEMLIMIT=358MiB"},
		{512, 500, false, 1, 150, LooseGoLimit, "Set GOMEMLIMIT=358MiB"},
		{8192, 8000, false, 1, 150, None, ""},
		{0, 0, false, 1, 150, NoGoLimit, "Set GOMEMLIMIT=353MiB"},
		{0, 0, false, 63, 0, None, ""},
		{0, 0, false, 100, 0, NothingKnown, "memory_bytes 200MiB"},
		{0, 230, false, 59, 0, Unlimited, "memory_bytes 118MiB'. If you cannot add memory, let any backlog drain"},
		{512, 358, true, 74, 0, StateTooLarge, "Then run 'clatter limits set memory_bytes 65MiB'"}, // it may be only history
	} {
		p := Process{c.container * mib, c.goLimit * mib, c.noDir}
		assert.Equal(t, c.problem, p.Check(c.state*mib, c.limit*mib), "%+v", c)
		assert.Contains(t, p.Advice(c.state*mib, c.limit*mib), c.advice)
	}
}

func TestFollowingTheAdviceEndsTheWarning(t *testing.T) {
	for size := int64(Minimum); size <= 1<<50; size += size / 37 {
		for _, noDir := range []bool{false, true} {
			p := Process{Container: size, NoDir: noDir}
			for _, s := range []Sizes{p.Fit(), p.Need(size)} {
				require.Equal(t, None, Process{s.Container, s.GoLimit, noDir}.Check(s.MemoryBytes, s.MemoryBytes), "%+v", s)
			}
		}
	}
}

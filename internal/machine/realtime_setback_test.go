package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestCorrectingASlowClockCountsNoPeriodTwice(t *testing.T) {
	t.Parallel()
	const day, month = 24 * time.Hour, 30 * 24 * time.Hour
	behind := func(r *timedRig) { r.elect(-month); r.pass(time.Hour) }
	// move restores a backup in a new cluster whose wall clock differs by d.
	move := func(r *timedRig, d time.Duration) {
		to := &timedRig{t: r.t, m: New(), clock: second, wall: r.wall + int64(d), term: 1}
		to.apply(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: uint64(r.m.ClusterVersion)})
		to.session = command.SessionID(to.apply(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: uint64(month), Node: "n"}).N)
		to.restore(r)
		*r = *to
		r.pass(0)
	}
	for name, c := range map[string]struct {
		happen        func(r *timedRig)
		fourth, fifth time.Duration // that count as passed
	}{
		"corrected":                  {func(r *timedRig) { behind(r); r.elect(month) }, month + time.Hour, time.Hour},
		"corrected during an outage": {func(r *timedRig) { behind(r); r.elect(month + day) }, month + day + time.Hour, day + time.Hour},
		"corrected in two steps":     {func(r *timedRig) { behind(r); r.elect(20 * day); r.elect(10 * day) }, month + time.Hour, time.Hour},
		"set back twice":             {func(r *timedRig) { behind(r); behind(r); r.elect(2 * month) }, 2 * (month + time.Hour), 2 * time.Hour},
		"leaders take turns":         {func(r *timedRig) { behind(r); r.elect(month); r.elect(-month); r.elect(month) }, 2*month + time.Hour, time.Hour},
		"behind by the last outage":  {func(r *timedRig) { r.elect(day); r.elect(-day); r.elect(day) }, 2 * day, day},
		"outage while behind":        {func(r *timedRig) { behind(r); r.elect(day) }, day + time.Hour, day + time.Hour},
		"outage after a correction":  {func(r *timedRig) { behind(r); r.elect(month); r.elect(month) }, 2*month + time.Hour, month + time.Hour},
		"backup while behind":        {func(r *timedRig) { behind(r); move(r, month) }, month + time.Hour, time.Hour},
		"backup just after the step": {func(r *timedRig) { r.elect(-month); move(r, month) }, month, 0},
		"restore while behind":       {func(r *timedRig) { move(r, -month); r.pass(time.Hour); r.elect(month) }, month + time.Hour, time.Hour},
		"restore a day later":        {func(r *timedRig) { r.pass(time.Hour); move(r, day) }, day + time.Hour, day + time.Hour},
	} {
		for v, want := range map[uint64]time.Duration{version.Fourth: c.fourth, version.Fifth: c.fifth} {
			r := newTimedRig(t, v)
			before := r.m.now()
			c.happen(r)
			require.Equal(t, want, time.Duration(r.m.now()-before), "%s, at version %d", name, v)
		}
	}
}

func TestATaskGetsItsTimeBackFromALeapThatFollowsAStepBack(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.Fifth)
	r.elect(-10 * time.Minute)
	r.pass(time.Hour)
	happened := hourTimers["delay"](r)
	r.elect(40 * time.Minute)
	r.elect(-40 * time.Minute)
	r.pass(time.Hour - 1)
	require.False(t, happened())
	r.pass(1)
	require.True(t, happened())
}

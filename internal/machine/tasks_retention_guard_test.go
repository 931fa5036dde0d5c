package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// declareRetentions declares retentions of d and 2d, or none for 0, under a new session. rank is 0 for a new
// process, and otherwise the earlier result.
func (r *timedRig) declareRetentions(d time.Duration, rank uint64) uint64 {
	r.process("n", 0)
	c := &command.Declaration{Queue: "q", Retention: uint64(d), DeadRetention: uint64(2 * d), Worker: true, Rank: rank}
	if d != 0 {
		c.Set = command.SetRetention | command.SetDeadRetention
	}
	var change command.SettingsChange
	require.NoError(r.t, command.Decode(r.do(command.OpQueue, c).Body, &change))
	return change.Rank
}

// retentions returns those of results and of dead tasks that are in force.
func (r *timedRig) retentions() [2]time.Duration {
	s := r.stats("q").Settings
	return [2]time.Duration{time.Duration(s.Retention), time.Duration(s.DeadRetention)}
}

func TestOnlyANewProcessShortensARetention(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.Fifth)
	inForce := func(d time.Duration, after string) {
		s := r.stats("q").Settings
		require.Equal(t, []uint64{uint64(d), uint64(2 * d)}, []uint64{s.Retention, s.DeadRetention}, after)
	}
	const long = 30 * 24 * time.Hour
	old := r.declareRetentions(time.Minute, 0)
	r.declareRetentions(long, 0)
	r.loseSession()
	inForce(long, "a departure")
	r.declareRetentions(time.Minute, old)
	inForce(long, "the return of an older process")
	r.declareRetentions(0, 0)
	inForce(long, "a process that sets none")
	r.do(command.OpOverrideQueue, &command.OverrideQueue{Queue: "q", MaxRunning: 1, Set: command.SetMaxRunning})
	inForce(long, "an override")

	source := r
	r = newTimedRig(t, version.Fifth)
	r.declareRetentions(0, 0)
	r.restore(source)
	inForce(long, "a restore beside a process that sets none")

	r = source
	newest := r.declareRetentions(time.Second, 0)
	inForce(time.Second, "a deploy")
	r.loseSession()
	inForce(time.Minute, "its departure")
	r.declareRetentions(time.Second, newest)
	inForce(time.Second, "its return")
}

func TestARunningProcessSetsTheRetentionsOfAQueueThatWasDeleted(t *testing.T) {
	t.Parallel()
	for _, v := range []uint64{version.Fourth, version.Fifth} {
		r := newTimedRig(t, v)
		rank := r.declareRetentions(time.Minute, 0)
		require.Equal(t, command.OK, r.do(command.OpDeleteQueue, &command.DeleteQueue{Queue: "q"}).Code)
		r.declareRetentions(0, 0)
		r.declareRetentions(time.Minute, rank)
		require.Equal(t, [2]time.Duration{time.Minute, 2 * time.Minute}, r.retentions(), "version %d", v)
	}
}

func TestAnOlderProcessDoesNotShortenARetentionThatAnotherHasBroughtBack(t *testing.T) {
	t.Parallel()
	const long = 30 * 24 * time.Hour
	r := newTimedRig(t, version.Fifth)
	older, newer := r.declareRetentions(time.Minute, 0), r.declareRetentions(long, 0)
	require.Equal(t, command.OK, r.do(command.OpDeleteQueue, &command.DeleteQueue{Queue: "q"}).Code)
	r.declareRetentions(time.Minute, older)
	r.declareRetentions(long, newer)
	r.loseSession()
	r.declareRetentions(time.Minute, older)
	require.Equal(t, [2]time.Duration{long, 2 * long}, r.retentions())
}

func TestDeadTasksAgeOnlyWhileTheClusterRuns(t *testing.T) {
	t.Parallel()
	const week = 7 * 24 * time.Hour
	for v, kept := range map[uint64]uint64{version.Fourth: 0, version.Fifth: 1} {
		for _, restored := range []bool{false, true} {
			r := newTimedRig(t, v)
			r.ran("q", command.TaskSpec{}, command.EndDead)
			r.pass(week)
			source := r
			if restored {
				r = newTimedRig(t, v)
			}
			if r.elect(5 * week); restored {
				r.restore(source)
			}
			r.ran("q", command.TaskSpec{}, command.EndDead)
			r.pass(week - time.Minute)
			require.Equal(t, 1+kept, r.stats("q").Dead, "version %d, restored: %t", v, restored)
			r.pass(time.Minute)
			require.EqualValues(t, 1, r.stats("q").Dead)
			r.pass(week)
			require.Zero(t, r.stats("q").Dead)
		}
	}
}

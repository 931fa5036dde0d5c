package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/oncetable"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

// addOnce increments a counter under each key, in one entry, and returns the last result.
func (r *timedRig) addOnce(keys ...string) command.Result {
	body, digest := command.Encode(&command.Add{Name: "visits", Delta: 1}), make([]byte, 16)
	var cmds [][]byte
	for _, key := range keys {
		r.seq++
		c := command.Cmd{Session: r.session, Seq: r.seq, Floor: r.seq, Op: command.OpAdd, Body: body, Once: command.OnceKey{Key: key, Digest: digest}}
		cmds = append(cmds, c.Encode())
	}
	out, err := r.m.Apply(r.m.applied+1, r.term, command.AppendEntry(nil, command.Stamp{Clock: r.clock, Wall: r.wall}, cmds))
	require.NoError(r.t, err)
	return out.Answers[len(keys)-1].Result
}

// requestKey has the length of the API's keys.
func requestKey(i int) string { return fmt.Sprintf("visits/%024d%s", i, command.RequestSuffix) }

func TestTenMinutesOf2000RequestsASecondLeaveOnceKeysAlone(t *testing.T) {
	testsize.Large(t)
	const rate, seconds, perEntry = 2000, 600, 20
	r := newTimedRig(t, version.Fifth)
	first := r.addOnce("payment")
	keys := make([]string, perEntry)
	for sent := 0; sent < rate*seconds; sent += perEntry {
		r.clock, r.wall = r.clock+second*perEntry/rate, r.wall+second*perEntry/rate
		for i := range keys {
			keys[i] = requestKey(sent + i)
		}
		r.addOnce(keys...)
		if sent%rate == 0 { // a new key of a program, and the repeat of a request that is 59 s old
			require.Equal(t, command.OK, r.addOnce(fmt.Sprint("payment", sent), requestKey(max(sent-59*rate, 0))).Code)
		}
	}
	require.Equal(t, first, r.addOnce("payment"))
	require.EqualValues(t, 1+seconds+rate*seconds, r.m.counters.values["visits"])
	require.Equal(t, 1+seconds, r.m.onceKeys.Keys.Len())
	require.Less(t, r.m.onceKeys.Requests.Bytes(), defaultBounds.OnceBytes/2)
	require.NoError(t, r.m.Check())
}

func TestARequestTakesEffectOnceWithOrWithoutItsMark(t *testing.T) {
	r := newTimedRig(t, version.Fourth)
	before := r.addOnce("a")
	require.NotEqual(t, before, r.addOnce("a"+command.RequestSuffix), "version 4 knows no mark")
	r.apply(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: version.Fifth})
	require.Equal(t, before, r.addOnce("a"+command.RequestSuffix))
	after := r.addOnce("b" + command.RequestSuffix)
	r.pass(59 * time.Minute)
	restarted := New()
	require.NoError(t, restarted.Restore(r.m.Encode()))
	r.m = restarted
	require.Equal(t, after, r.addOnce("b"))

	r.do(command.OpDelete, &command.Delete{Kind: command.RecordCounter, Name: "visits"})
	r.addOnce("b" + command.RequestSuffix)
	require.EqualValues(t, 1, r.m.counters.values["visits"], "a deletion voids the result")
	r.pass(61 * time.Minute)
	r.addOnce("c")
	require.Zero(t, r.m.onceKeys.Requests.Len())
}

func TestRequestsAtTheirLimitDoNotBlockOnceKeys(t *testing.T) {
	r := newTimedRig(t, version.Fifth)
	r.m.limit.OnceBytes = 400
	require.Equal(t, command.KeysFull, r.addOnce(requestKey(1), requestKey(2), requestKey(3)).Code)
	require.Equal(t, command.OK, r.addOnce("payment").Code)
	r.clock += oncetable.MinAge
	require.Equal(t, command.OK, r.addOnce(requestKey(3)).Code)
}

package machine

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/locktable"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// LK-21: one lock name per job, for ever. After the first ten thousand nothing grows.
//
// Seen to fail: without trim in rest, and with rest left out of vacate.
func TestNamesUsedOnceLeaveNothingBehind(t *testing.T) {
	testsize.Large(t)
	l := newLoad(t)
	s := l.open(1)[0]
	seq, jobs := uint64(0), 0
	send := func(op command.Op, body command.Message) {
		seq++
		l.add(command.Cmd{Session: s, Seq: seq, Floor: seq, Op: op}, body)
	}
	use := func(names int) (snapshot int) {
		for range names / 100 {
			for n := range 100 {
				send(command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: fmt.Sprintf("job/%012d", jobs+n)})
			}
			for n, a := range l.apply(l.entry()).Answers {
				send(command.OpRelease, &command.Release{Space: command.SpaceLock, Name: fmt.Sprintf("job/%012d", jobs+n), Target: a.Seq, Token: a.Result.Token})
			}
			l.apply(l.entry())
			jobs += 100
		}
		require.NoError(t, l.m.Check())
		return len(l.m.Encode())
	}
	first := use(10_000)
	last := use(100_000)
	require.InEpsilon(t, first, last, 0.1, "bytes of a snapshot")
	require.Equal(t, 10_000, countNames(l.m, command.SpaceLock))
}

// tokens is what a resource remembers of a name: the largest token that it has seen.
type tokens map[string]command.Token

// TestForgettingNeverReusesAToken takes and frees a few names under a bound so low
// that most are forgotten at once, with snapshots and changes of the bound between.
// Every grant of a name must be above all earlier ones of it (L2), and consecutive
// while its record lived.
//
// Seen to fail: with a floor that is not raised, with one that is raised by the last
// forgotten token instead of the largest, with a floor left out of the snapshot, and
// with a record that is made at 0 instead of the floor.
func TestForgettingNeverReusesAToken(t *testing.T) {
	testsize.Medium(t)
	rapid.Check(t, func(t *rapid.T) {
		m, seq := New(), uint64(0)
		do := func(op command.Op, body command.Message) command.Result {
			seq++
			c := command.Cmd{Session: 1, Seq: seq, Op: op, Body: command.Encode(body)}
			out, err := m.Apply(m.applied+1, 1, command.AppendEntry(nil, command.Stamp{}, [][]byte{command.Encode(&c)}))
			require.NoError(t, err)
			return out.Answers[0].Result
		}
		do(command.OpOpenSession, &command.OpenSession{TTL: 1, Node: "n"})
		seen, held := tokens{}, map[string]uint64{}
		m.limit.Idle = 1
		name := rapid.SampledFrom([]string{"a", "b", "c", "d"})
		t.Repeat(map[string]func(*rapid.T){
			"take": func(t *rapid.T) {
				n := name.Draw(t, "name")
				if held[n] != 0 {
					t.Skip("held")
				}
				kept := lockInfo(t, m, command.SpaceLock, n) != nil
				r := do(command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: n})
				require.Equal(t, command.OK, r.Code)
				require.Greater(t, r.Token, seen[n], "L2: a token again")
				if kept {
					require.Equal(t, seen[n]+1, r.Token, "L2: a gap")
				}
				seen[n], held[n] = r.Token, seq
			},
			"free": func(t *rapid.T) {
				n := name.Draw(t, "name")
				if held[n] == 0 {
					t.Skip("free")
				}
				do(command.OpRelease, &command.Release{Space: command.SpaceLock, Name: n, Target: held[n], Token: seen[n]})
				delete(held, n)
			},
			"bound": func(t *rapid.T) {
				do(command.OpBounds, &command.Bounds{Idle: uint64(rapid.IntRange(1, 3).Draw(t, "idle"))})
			},
			"snapshot": func(t *rapid.T) {
				copied := New()
				require.NoError(t, copied.Restore(m.Encode()))
				m = copied
			},
			"": func(t *rapid.T) { require.NoError(t, m.Check()) },
		})
	})
}

// TestAHeldLockIsTwoSmallRecords keeps them within their sizes of the allocator: a field more in
// either is 16 bytes for each of very many, on each replica.
func TestAHeldLockIsTwoSmallRecords(t *testing.T) {
	requests, _ := reflect.TypeFor[locktable.Requester]().FieldByName("requests")
	request := requests.Type.Elem().Elem()
	lock, _ := request.FieldByName("lock")
	require.LessOrEqual(t, int(lock.Type.Elem().Size()), 64)
	require.LessOrEqual(t, int(request.Size()), 96)
}

// countNames counts the names of a space that have a record.
func countNames(m *Machine, space command.Space) int {
	s := m.locks.Summary(m.clock, 0)[space-1]
	return int(s.Used + s.Idle)
}

// lockInfo describes a name, or returns nil if it has no record.
func lockInfo(t require.TestingT, m *Machine, space command.Space, name string) *command.LockInfo {
	r := m.Query(&command.Query{Kind: command.QueryLock, Space: space, Name: name})
	if r.Code == command.NotFound {
		return nil
	}
	require.Equal(t, command.OK, r.Code)
	var info command.LockInfo
	require.NoError(t, command.Decode(r.Body, &info))
	return &info
}

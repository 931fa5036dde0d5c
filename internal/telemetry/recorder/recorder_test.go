package recorder

import (
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func identity(name string) string { return name }

func count(h *Histogram) (n uint64) {
	counts, _ := h.Load()
	for _, c := range counts {
		n += c
	}
	return n
}

func TestABoundBelongsToItsBucket(t *testing.T) {
	for i, bound := range Bounds {
		var h Histogram
		h.add(bound, 1)
		h.add(bound+1, 64)
		counts, sum := h.Load()
		require.Equal(t, []uint64{1, 64}, counts[i:i+2], bound)
		require.InEpsilon(t, 65*bound.Seconds(), sum, 1e-4)
	}
}

func TestANegativeDurationCountsAsZero(t *testing.T) {
	var h Histogram
	h.add(-time.Hour, 1)
	counts, sum := h.Load()
	require.EqualValues(t, 1, counts[0])
	require.Zero(t, sum)
}

func TestTheSumHoldsMoreThanADurationCan(t *testing.T) {
	var h Histogram
	h.add(24*time.Hour, 1_000_000)
	_, sum := h.Load()
	require.InEpsilon(t, 86_400e6, sum, 1e-9)
}

func TestAMillionNamesMakeAtMost101Classes(t *testing.T) {
	testsize.Medium(t)
	r := New(nil)
	var wg sync.WaitGroup
	for w := range 4 {
		wg.Go(func() {
			for i := range 250_000 {
				r.Lock(Kind(w), strconv.Itoa(4*i+w)+"/").Failed(Busy)
			}
		})
	}
	wg.Wait()
	classes := map[string]uint64{}
	for _, l := range r.Locks() {
		classes[l.Class] += l.Failures[Busy].Load()
	}
	require.Len(t, classes, 101)
	require.EqualValues(t, 1_000_000-100, classes["other"])
}

func TestQueuesAndOperationsAreCappedToo(t *testing.T) {
	r := New(nil)
	for i := range 300 {
		r.Queue(strconv.Itoa(i)).Ran(time.Second, 1)
		r.Call(strconv.Itoa(i), time.Second)
	}
	require.Len(t, r.Queues(), 101)
	require.Len(t, r.Calls(), 101)
	require.EqualValues(t, 200, count(&r.Queue("other").Run))
	require.Equal(t, "7", r.Queue("7").Name, "an early name keeps its series")
}

func TestLabelsArePrintableShortAndDistinct(t *testing.T) {
	r := New(identity)
	names := []string{"other", "", "a\xff", `a\xff`, "a\x1b", `a\x1b`, "a\nb", strings.Repeat("é", 1<<19), "grüße"}
	for i := range 200 {
		names = append(names, strconv.Itoa(i))
	}
	for _, name := range names {
		r.Lock(Mutex, name)
	}
	seen := map[string]bool{}
	for _, l := range r.Locks() {
		require.False(t, seen[l.Class], "two series are labelled %q", l.Class)
		seen[l.Class] = true
		require.True(t, utf8.ValidString(l.Class) && !strings.ContainsFunc(l.Class, unicode.IsControl), "%q", l.Class)
		require.LessOrEqual(t, len(l.Class), maxLabelBytes)
	}
	require.Equal(t, "grüße", r.Class("grüße"))
	require.Equal(t, `a\xff`, r.Class("a\xff"), "also when the table is full")
}

func TestClasses(t *testing.T) {
	require.Equal(t, "orders", New(nil).Class("orders/7/lines"))
	for name, want := range map[string]string{"signup:ada@example.com": "signup", "ada@example.com": "other", "user-7": "other", "s3/sync": "s3"} {
		require.Equal(t, want, New(nil).Class(name))
	}
	require.Equal(t, "orders/7", New(identity).Class("orders/7"))
	require.Equal(t, "clatter.once", New(identity).Class("clatter.once/card-4111"))
	require.Equal(t, "other", New(func(string) string { panic("broken") }).Class("orders/7"))
}

func TestTheOldestHoldIsTrackedInAnyOrderOfEnds(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		synctest.Test(t, func(t *testing.T) {
			l := New(nil).Lock(Mutex, "m")
			var holds [3]Hold
			for i := range holds {
				l.Granted(&holds[i], 0)
				time.Sleep(time.Second)
			}
			ages := []time.Duration{3 * time.Second, 2 * time.Second, time.Second}
			for ended, i := range order {
				holds[i].End(i == 0)
				holds[i].End(true)
				ages[i] = 0
				held, oldest := l.Current()
				require.Equal(t, 2-ended, held)
				require.Equal(t, max(ages[0], ages[1], ages[2]), oldest, order)
			}
			require.EqualValues(t, 3, count(&l.Hold))
			require.EqualValues(t, 1, l.Lost.Load())
		})
	}
}

func TestLeaderChangesAndLeaderlessTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(nil)
		for i, step := range []struct {
			leader     string
			term       uint64
			changes    uint64
			leaderless int // seconds, a second after the step
		}{
			{"", 0, 0, 1}, {"a", 2, 0, 1}, {"", 2, 0, 2}, {"", 3, 0, 3}, {"a", 2, 0, 3}, {"a", 3, 1, 3}, {"b", 4, 2, 3}, {"b", 4, 2, 3},
		} {
			r.Leader(step.leader, step.term)
			time.Sleep(time.Second)
			changes, leaderless := r.Leadership()
			require.Equal(t, step.changes, changes, "step %d", i)
			require.Equal(t, time.Duration(step.leaderless)*time.Second, leaderless, "step %d", i)
		}
	})
}

func TestRecordingDoesNotAllocate(t *testing.T) {
	for _, r := range []*Recorder{New(nil), New(identity), nil} {
		var h Hold
		require.Zero(t, testing.AllocsPerRun(100, func() {
			r.Call("txn", time.Millisecond)
			r.Lock(Mutex, "orders/7").Granted(&h, time.Millisecond)
			h.End(false)
			r.Queue("q").Started(time.Second, 1)
			r.Queue("q").Ran(time.Second, 1)
			r.Leader("a", 1)
		}))
	}
}

package deque

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTakesFromBothEnds(t *testing.T) {
	for _, grain := range []int{0, 1, 3, 8} {
		r := New[int](16, grain)
		for i := range 16 {
			require.True(t, r.Push(i))
		}
		require.False(t, r.Push(16), "the ring is full")
		newest, ok := r.Pop()
		require.True(t, ok)
		require.Equal(t, 15, newest)
		oldest, ok := r.Shift()
		require.True(t, ok)
		require.Equal(t, 0, oldest)
		r.Expose()
		require.Equal(t, 14, r.Len())
		buf := make([]int, 16)
		n, retry := r.Steal(buf)
		require.False(t, retry)
		require.Equal(t, []int{1, 2, 3, 4, 5, 6, 7}, buf[:n], "half, and the oldest")
		n, _ = r.Steal(buf[:2])
		require.Equal(t, []int{8, 9}, buf[:n])
		for i := range 11 {
			require.True(t, r.Push(100+i), "what was taken makes room")
		}
		require.False(t, r.Push(200))
		for want := 10; want < 15; want++ {
			got, ok := r.Shift()
			require.True(t, ok)
			require.Equal(t, want, got)
		}
		for want := 110; want >= 100; want-- {
			got, ok := r.Pop()
			require.True(t, ok)
			require.Equal(t, want, got)
		}
		_, ok = r.Pop()
		require.False(t, ok)
		_, ok = r.Shift()
		require.False(t, ok)
		n, retry = r.Steal(buf)
		require.Zero(t, n)
		require.False(t, retry)
	}
}

func TestWhatIsTakenIsNotKeptAlive(t *testing.T) {
	r := New[*int](4, 0)
	for range 4 {
		r.Push(new(int))
	}
	r.Pop()
	r.Shift()
	r.Steal(make([]*int, 4))
	r.Pop()
	for i := range r.slots {
		require.Nil(t, r.slots[i])
	}
}

func TestSizesAreRoundedUp(t *testing.T) {
	for size, want := range map[int]int{-1: 2, 0: 2, 1: 2, 2: 2, 3: 4, 200: 256, 256: 256} {
		require.Equal(t, want, New[int](size, 0).Cap())
	}
}

// pair is wider than a word: a torn copy would show.
type pair struct{ a, b int }

// D1 under real threads. Seen to fail when Push does not ask for a receipt and when
// reclaim stores instead of swapping; under the race detector also when Steal reads
// before its swap.
func TestNothingIsLostOrTakenTwice(t *testing.T) {
	elements := 200_000
	if testing.Short() {
		elements = 20_000
	}
	for _, c := range []struct{ size, grain int }{{2, 0}, {4, 2}, {8, 0}, {16, 4}, {256, 0}, {256, 16}} {
		for _, owner := range []string{"pop", "shift", "mixed"} {
			t.Run(fmt.Sprintf("size%d grain%d %s", c.size, c.grain, owner), func(t *testing.T) {
				stress(t, New[pair](c.size, c.grain), owner, elements)
			})
		}
	}
}

func stress(t *testing.T, r *Ring[pair], owner string, elements int) {
	taken := make([]atomic.Int32, elements)
	take := func(p pair) {
		if p.a != p.b {
			t.Errorf("torn: %v", p)
		}
		taken[p.a].Add(1)
	}
	var over atomic.Bool
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			buf := make([]pair, 64)
			for !over.Load() {
				n, _ := r.Steal(buf)
				for _, p := range buf[:n] {
					take(p)
				}
				if n == 0 {
					runtime.Gosched()
				}
			}
		})
	}
	next := func(k int) (pair, bool) {
		if owner == "shift" || owner == "mixed" && k%3 == 0 {
			return r.Shift()
		}
		return r.Pop()
	}
	for i, k := 0, 0; i < elements; k++ {
		if r.Push(pair{i, i}) {
			i++
		}
		if k%3 == 0 {
			if p, ok := next(k); ok {
				take(p)
			}
		}
		if k%7 == 0 {
			r.Expose()
		}
	}
	for p, ok := next(1); ok; p, ok = next(1) {
		take(p)
	}
	over.Store(true)
	wg.Wait()
	for i := range taken {
		if n := taken[i].Load(); n != 1 {
			t.Fatalf("element %d was taken %d times", i, n)
		}
	}
}

func TestPushAndPopAllocateNothing(t *testing.T) {
	r, x := New[*int](256, 0), new(int)
	require.Zero(t, testing.AllocsPerRun(1000, func() { r.Push(x); r.Pop() }))
}

func ExampleRing() {
	r := New[string](4, 0)
	r.Push("first")
	r.Push("second")
	r.Push("third")
	half := make([]string, 4)
	n, _ := r.Steal(half) // any goroutine
	fmt.Println(half[:n])
	last, _ := r.Pop() // the owner
	fmt.Println(last)
	// Output:
	// [first second]
	// third
}

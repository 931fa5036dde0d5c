package machine

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

const sharedValues, sharedBytes = 200, 16 << 10

func randomValue(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b)
	return b
}

// copiesKept returns by how many copies of all shared values work grows the heap.
func copiesKept(work func()) float64 {
	before := liveHeap()
	work()
	return (float64(liveHeap()) - float64(before)) / (sharedValues * sharedBytes)
}

func TestTheHistoryReturnsAndCountsTheEventsAsTheyWerePublished(t *testing.T) {
	c := newBulk(t, command.Bounds{})
	var published []command.Event
	sizes := []int{0, codec.MinShared - 1, codec.MinShared, 4000}
	for _, a := range sizes {
		for _, b := range sizes {
			same := command.KeyOp{Kind: command.KeyPut, Key: "k", Value: make([]byte, b)}
			c.add(c.owner, command.OpTxn, &command.Txn{Ops: []command.KeyOp{
				{Kind: command.KeyPut, Key: "k", Value: randomValue(a)}, same, same, {Kind: command.KeyDelete, Key: "k"},
				{Kind: command.KeyPut, Key: "k", Value: randomValue(b)},
			}})
			entry := command.AppendEntry(nil, command.Stamp{Clock: 1, Wall: 1}, c.cmds)
			out, err := c.m.Apply(c.m.applied+1, 1, entry)
			require.NoError(t, err)
			clear(entry) // nothing may be shared with the log
			published, c.cmds = append(published, out.Events...), nil
		}
	}
	require.Len(t, published, 5*len(sizes)*len(sizes))
	counted := 0
	for _, e := range published {
		counted += len(e.Name) + len(e.Body)
	}
	restarted := New()
	require.NoError(t, restarted.Restore(c.m.Encode()))
	for _, m := range []*Machine{c.m, restarted} {
		var list command.EventList
		require.NoError(t, command.Decode(m.history.query(&command.Query{Topic: command.TopicKeys}, m.LastRev).Body, &list))
		require.Equal(t, published, list.Events)
		require.EqualValues(t, counted, m.history.bytes)
	}
}

func TestSplicedEventsAreTheEventsOfApply(t *testing.T) {
	c, spliced := newBulk(t, command.Bounds{}), New()
	require.NoError(t, spliced.Restore(c.m.Encode()))
	for _, size := range []int{4000, 10, 4000, codec.MinShared, 0} {
		c.add(c.owner, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k", Value: randomValue(size)}}})
	}
	entry := command.AppendEntry(nil, command.Stamp{Clock: 1, Wall: 1}, c.cmds)

	want, err := c.m.Apply(c.m.applied+1, 1, entry)
	require.NoError(t, err)
	got, err := spliced.ApplySpliced(spliced.applied+1, 1, entry)
	require.NoError(t, err)
	clear(entry)

	require.Len(t, got.Events, 5)
	for i, e := range got.Events {
		require.Nil(t, e.Body, "each change has a large value, which is not copied")
		require.Equal(t, want.Events[i], e.Whole(new([]byte)))
	}

	// The hash covers the bytes of an event, however they are held.
	plain, shared := New(), New()
	plain.chain(&apply{m: plain, Out: &want}, nil)
	shared.chain(&apply{m: shared, Out: &got}, nil)
	require.Equal(t, plain.Hash(), shared.Hash())
}

func TestTheHistoryHoldsEachValueOnce(t *testing.T) {
	c, restarted := newBulk(t, command.Bounds{}), New()
	require.Less(t, copiesKept(func() {
		for i := range sharedValues {
			c.put(command.KeyOp{Key: fmt.Sprint(i % 5), Value: randomValue(sharedBytes)})
		}
	}), 1.5)
	require.Less(t, copiesKept(func() { require.NoError(t, restarted.Restore(c.m.Encode())) }), 1.5)
	require.Equal(t, c.m.Digest(), restarted.Digest())
}

func TestAHistoryThatSharesValuesTakesNoMoreThanItCounts(t *testing.T) {
	testsize.LargeRaced(t)
	const events = 2000
	for _, sizes := range [][]int{{10}, {codec.MinShared}, {codec.MinShared + 1, 10, 10}, {10, 20_000, 10}} {
		for _, keys := range []int{7, 3 * events} {
			c := newBulk(t, command.Bounds{Events: events})
			heap, counted := liveHeap(), c.m.memory()
			for i := range 3 * events {
				op := command.KeyOp{Kind: command.KeyPut, Key: fmt.Sprint(i % keys), Value: make([]byte, sizes[i%len(sizes)])}
				if i%100 < 99 {
					c.add(c.owner, command.OpTxn, &command.Txn{Ops: []command.KeyOp{op}})
				} else {
					c.put(op)
				}
			}
			require.LessOrEqual(t, liveHeap()-heap, c.m.memory()-counted, "values of %v bytes in %d keys", sizes, keys)
			runtime.KeepAlive(c)
		}
	}
}

func TestAViewSharesThePayloadsOfTasksThatChange(t *testing.T) {
	c := newBulk(t, command.Bounds{})
	for range sharedValues {
		c.submit(command.TaskSpec{Payload: randomValue(sharedBytes)})
	}
	want, view := c.m.Encode(), c.m.Freeze()
	cancel := func(from int) {
		for i := from; i < sharedValues; i += 2 {
			c.do(c.other, command.OpCancelTask, &command.CancelTask{ID: command.TaskID(firstTask + i)})
		}
	}
	require.Less(t, copiesKept(func() { cancel(1) }), 0.25, "the neighbors of a task change too")
	cancel(0)
	requireSameSnapshot(t, want, encodeView(t, view, func() {}))
}

func TestAViewHoldsNoTaskThatItHasWritten(t *testing.T) {
	c := newBulk(t, command.Bounds{})
	before := liveHeap()
	for range sharedValues {
		c.submit(command.TaskSpec{Payload: randomValue(sharedBytes)})
	}
	cancel := func(from int) {
		for i := range sharedValues / 2 {
			c.do(c.other, command.OpCancelTask, &command.CancelTask{ID: command.TaskID(firstTask + from + i)})
		}
	}
	view := c.m.Freeze()
	cancel(0)
	var written int
	var heap uint64
	require.NoError(t, view.Encode(codec.Unshared{}, func(int64) error { return nil }, func(b []byte) error {
		written += len(b)
		if written > sharedValues*sharedBytes && heap == 0 {
			cancel(sharedValues / 2)
			heap = liveHeap()
		}
		return nil
	}))
	require.NotZero(t, heap)
	require.Less(t, heap, before+sharedValues*sharedBytes/4)
}

func TestVerifyingKeepsNoValues(t *testing.T) {
	c := newBulk(t, command.Bounds{Events: 1})
	for i := range sharedValues {
		c.submit(command.TaskSpec{Payload: randomValue(sharedBytes)})
		c.put(command.KeyOp{Key: fmt.Sprint(i), Value: randomValue(sharedBytes)})
	}
	state := c.m.Encode()
	end := &heapAtEnd{Reader: bytes.NewReader(state)}
	before := liveHeap()
	size, err := Verify(end, int64(len(state)))
	require.NoError(t, err)
	require.Equal(t, c.m.Size(), size)
	require.NotZero(t, end.heap)
	require.Less(t, end.heap, before+sharedValues*sharedBytes/2)
	runtime.KeepAlive(state)
}

// heapAtEnd measures the heap when its last byte is read.
type heapAtEnd struct {
	*bytes.Reader
	heap uint64
}

func (r *heapAtEnd) Read(b []byte) (int, error) {
	if len(b) >= r.Len() {
		r.heap = liveHeap()
	}
	return r.Reader.Read(b)
}

func TestVerifyFailsExactlyWhereLoadDoes(t *testing.T) {
	c := newBulk(t, command.Bounds{Events: 1})
	c.submit(command.TaskSpec{Payload: make([]byte, 20), Unique: "u"})
	c.put(command.KeyOp{Key: "k", Value: make([]byte, 300), Session: c.owner})
	state, refused := c.m.Encode(), 0
	for i := range state {
		damaged := bytes.Clone(state)
		damaged[i]++
		_, want := Load(bytes.NewReader(damaged), int64(len(state)))
		_, got := Verify(bytes.NewReader(damaged), int64(len(state)))
		require.Equal(t, fmt.Sprint(want), fmt.Sprint(got), "byte %d", i)
		if want != nil {
			refused++
		}
	}
	require.Greater(t, refused, 100)
}

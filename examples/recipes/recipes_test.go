package main

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func TestTheProgramTellsItsStoryAndEnds(t *testing.T) {
	var out bytes.Buffer
	require.NoError(t, run(t.Context(), &out))
	require.Equal(t, `lock, by the recipe: a was in, b died in line, c came next
lock, ready made: a was in, b died in line, c came next
election, by the recipe: a was in, b died in line, c came next
election, ready made: a was in, b died in line, c came next
`, out.String())
}

const ttl = 3 * time.Second

func open(t *testing.T, n *node.Node) *session.Session {
	s, err := n.Session(t.Context(), ttl)
	require.NoError(t, err)
	return s
}

// queue lets n clients on all nodes stand in line one after the other. Each tells when
// it is in, and leaves when it is told.
func queue(t *testing.T, c *nodetest.Cluster, n int) (in chan *Held, sessions []*session.Session) {
	in = make(chan *Held)
	for i := range n {
		l := NewLock(c.Node(i%3), "door")
		s := open(t, c.Node(i%3))
		sessions = append(sessions, s)
		go func() {
			h, err := l.Lock(t.Context(), s)
			if err != nil && !errors.Is(err, consensus.ErrSessionExpired) && !errors.Is(err, consensus.ErrClosed) {
				t.Error(err)
			}
			if err == nil {
				in <- h
			}
		}()
		time.Sleep(100 * time.Millisecond)
	}
	return in, sessions
}

func TestWhoWaitsWakesUpOnceAndInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		in, sessions := queue(t, c, 12)
		for i, s := range sessions {
			h := <-in
			require.Equal(t, s, h.place.session, "first come, first served")
			require.LessOrEqual(t, h.place.looks, 2, "number %d was woken by others than the one before", i)
			select {
			case <-in:
				require.Fail(t, "two have the lock")
			case <-time.After(time.Second):
			}
			require.NoError(t, h.Unlock(t.Context()))
			require.Error(t, h.Context().Err())
		}
	})
}

func TestWhoDiesInLineIsSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		in, sessions := queue(t, c, 5)
		first := <-in
		for _, s := range sessions[1:4] {
			require.NoError(t, s.Close(t.Context()))
		}
		select {
		case <-in:
			require.Fail(t, "the last one was let in when those before it died, though the first is there")
		case <-time.After(time.Second):
		}
		require.NoError(t, first.Unlock(t.Context()))
		last := <-in
		require.Equal(t, sessions[4], last.place.session)
		require.Greater(t, last.Token(), first.Token())
	})
}

func TestWhoIsCutOffStopsBelievingBeforeTheNextIsIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		i := (c.Index(c.WaitLeader(t.Context())) + 1) % 3
		h, err := NewLock(c.Node(i), "door").Lock(t.Context(), open(t, c.Node(i)))
		require.NoError(t, err)
		next := c.Node((i + 1) % 3)
		s := open(t, next)
		c.Isolate(i)
		var lost time.Time
		var wg sync.WaitGroup
		wg.Go(func() {
			<-h.Context().Done()
			lost = time.Now()
		})
		_, err = NewLock(next, "door").Lock(t.Context(), s)
		require.NoError(t, err)
		entered := time.Now()
		wg.Wait()
		require.True(t, lost.Before(entered), "it believed %v too long", lost.Sub(entered))
	})
}

func TestWhoGivesUpLeavesTheLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		l, s := NewLock(c.Node(0), "door"), open(t, c.Node(0))
		h, err := l.Lock(t.Context(), s)
		require.NoError(t, err)
		for wait := range 40 { // also in the middle of the first step
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(wait)*100*time.Microsecond)
			_, err = l.Lock(ctx, s)
			cancel()
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		n, err := l.line.length(t.Context())
		require.NoError(t, err)
		require.Equal(t, 1, n)
		require.True(t, s.Valid())
		require.NoError(t, h.Unlock(t.Context()))
	})
}

func TestEverybodyIsToldWhoLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		one, two := NewElection(c.Node(0), "boss"), NewElection(c.Node(1), "boss")
		_, err := two.Leader(t.Context())
		require.Error(t, err)
		s := open(t, c.Node(0))
		_, err = one.Campaign(t.Context(), s, "one")
		require.NoError(t, err)
		leads := make(chan error)
		go func() {
			_, err := two.Campaign(t.Context(), open(t, c.Node(1)), "two")
			leads <- err
		}()
		time.Sleep(time.Second)
		leader, err := two.Leader(t.Context())
		require.NoError(t, err)
		require.Equal(t, "one", leader)
		require.NoError(t, s.Close(t.Context()))
		require.NoError(t, <-leads)
		leader, err = one.Leader(t.Context())
		require.NoError(t, err)
		require.Equal(t, "two", leader)
	})
}

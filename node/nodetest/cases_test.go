package nodetest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

// clients makes the nodes from number 3 on clients of the three that vote.
func clients(_ int, cfg *node.Config) {
	cfg.Expect = 3
	cfg.NonVoter = cfg.Name > "n2"
}

func term(t *testing.T, n *node.Node) uint64 {
	t.Helper()
	s, err := n.Status(t.Context())
	require.NoError(t, err)
	return s.Term
}

func TestRF02_AReconnectedFollowerForcesNoElection(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		follower, other := (lead+1)%3, (lead+2)%3
		before := term(t, c.Node(lead))
		for range 10 {
			c.Isolate(follower)
			time.Sleep(10 * time.Second)
			c.Heal()
			time.Sleep(2 * time.Second)
			require.Equal(t, before, term(t, c.Node(lead)))
		}
		// Deaf, and half of what it says is heard.
		c.OneWay(lead, follower)
		c.OneWay(other, follower)
		c.SetLink(follower, lead, memnet.Rule{Drop: 0.5})
		c.SetLink(follower, other, memnet.Rule{Drop: 0.5})
		failed := 0
		for i := range 300 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := c.Node(i%2*(other-lead)+lead).KV("").Put(ctx, "k", nil); err != nil {
				failed++
			}
			cancel()
			time.Sleep(100 * time.Millisecond)
		}
		require.LessOrEqual(t, failed, 3, "99 % of the writes succeed")
		require.Equal(t, before, term(t, c.Node(lead)))
		c.Heal()
		c.SetLinks(memnet.Rule{})
		time.Sleep(5 * time.Second)
		require.Equal(t, before, term(t, c.Node(follower)), "it follows again")
	})
}

func TestRF08_AFreshLeaderAnswersNoReadFromThePast(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		for i := range 15 {
			lead := c.Index(c.WaitLeader(t.Context()))
			want := fmt.Sprint(i)
			_, err := c.Node(lead).KV("").Put(t.Context(), "x", []byte(want))
			require.NoError(t, err)
			c.Crash(lead) // before the next heartbeat can tell a follower that x is committed
			for _, n := range []int{(lead + 1) % 3, (lead + 2) % 3} {
				e, err := c.Node(n).KV("").Get(t.Context(), "x")
				require.NoError(t, err)
				require.Equal(t, want, string(e.Value))
			}
			c.Restart(lead)
		}
	})
}

func TestRF15_WhatWasJustMadeIsThereWhenAllAreKilled(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		for i := range 10 {
			name := fmt.Sprintf("made-%d", i)
			_, err := c.Node(0).KV("").Put(t.Context(), name, []byte("v"))
			require.NoError(t, err)
			h, err := c.Node(1).Mutex(name).Lock(t.Context())
			require.NoError(t, err)
			q, err := workqueue.Open[string](c.Node(2), name, workqueue.Config{})
			require.NoError(t, err)
			id, err := q.Submit(t.Context(), "task")
			require.NoError(t, err)
			c.Crash(0, 1, 2)
			c.Restart(0, 1, 2)
			e, err := c.Node(2).KV("").Get(t.Context(), name)
			require.NoError(t, err)
			require.Equal(t, "v", string(e.Value))
			next, err := c.Node(0).Mutex(name).Lock(t.Context())
			require.NoError(t, err)
			require.Equal(t, h.Token()+1, next.Token(), "the lock remembers its last holder")
			require.NoError(t, next.Unlock(t.Context()))
			again, err := workqueue.Open[string](c.Node(1), name, workqueue.Config{})
			require.NoError(t, err)
			stats, err := again.Stats(t.Context())
			require.NoError(t, err)
			require.Equal(t, 1, stats.Ready, "%s waits in its queue", id)
		}
	})
}

func TestRF31_TwoVotersThatSwapTheirAddressesStayWhoTheyAre(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		before, err := c.Node(0).Status(t.Context())
		require.NoError(t, err)
		c.Crash(1, 2)
		one, two := c.At(1), c.At(2)
		c.Reconfigure(1, func(cfg *node.Config) { cfg.Listen = two })
		c.Reconfigure(2, func(cfg *node.Config) { cfg.Listen = one })
		c.Restart(1, 2)
		_, err = c.Node(1).KV("").Put(t.Context(), "k", []byte("v"))
		require.NoError(t, err)
		after, err := c.Node(2).Status(t.Context())
		require.NoError(t, err)
		require.ElementsMatch(t, before.Voters, after.Voters, "a restart changes no voter")
		require.Equal(t, two, c.Node(1).Addr())
		sameState(t, c, 0, 1, 2)
	})
}

func TestLS03_ARestartOfAllVotersRestartsNoLease(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const ttl = 6 * time.Second
		c := nodetest.New(t, 4, nodetest.Configure(clients))
		for restarts := range 3 {
			h, err := c.Node(3).Mutex("m").Lock(t.Context(), lock.WithTTL(ttl))
			require.NoError(t, err)
			c.Crash(3)
			died := time.Now()
			for range restarts { // a second before each end
				time.Sleep(ttl - time.Second)
				c.Crash(0, 1, 2)
				c.Restart(0, 1, 2)
			}
			next, err := c.Node(0).Mutex("m").Lock(t.Context())
			require.NoError(t, err)
			require.Equal(t, h.Token()+1, next.Token())
			// Protocol 18: 1.1 TTL, and for each leader what its last stamp may miss and its own
			// election.
			bound := ttl*11/10 + time.Duration(restarts+1)*1600*time.Millisecond
			require.Less(t, time.Since(died), bound, "%d restarts", restarts)
			require.NoError(t, next.Unlock(t.Context()))
			c.Restart(3)
		}
	})
}

func TestLS04_HoldersSurviveTheDeathOfTenLeaders(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(clients))
		var holds []*lock.Hold
		for i := range 30 {
			h, err := c.Node(3).Mutex(fmt.Sprint(i)).Lock(t.Context(), lock.WithTTL(3*time.Second))
			require.NoError(t, err)
			holds = append(holds, h)
		}
		for range 10 {
			lead := c.Index(c.WaitLeader(t.Context()))
			c.Crash(lead)
			time.Sleep(5 * time.Second)
			c.Restart(lead)
			time.Sleep(5 * time.Second)
		}
		for i, h := range holds {
			require.NoError(t, h.Context().Err(), "hold %d: renewals are tried on at others until the deadline", i)
			require.True(t, h.Valid())
		}
		require.NoError(t, holds[0].Verify(t.Context()))
	})
}

func TestLS05_ADeadSessionEndsSoonAfterItsTTLAndNeverBefore(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(clients))
		for ttl := 3 * time.Second; ttl <= 10*time.Second; ttl += time.Second {
			name := ttl.String()
			h, err := c.Node(3).Mutex(name).Lock(t.Context(), lock.WithTTL(ttl))
			require.NoError(t, err)
			time.Sleep(ttl) // renewed several times
			c.Crash(3)
			died := time.Now()
			_, err = c.Node(0).Mutex(name).Lock(t.Context())
			require.NoError(t, err)
			took := time.Since(died)
			require.True(t, time.Now().After(h.Deadline()), "never before the holder's own deadline")
			require.LessOrEqual(t, took, ttl*11/10+time.Second)
			// The last renewal that was acknowledged may be a fifth of the TTL, two seconds at most, old.
			require.GreaterOrEqual(t, took+min(ttl/5, 2*time.Second), ttl)
			c.Restart(3)
		}
	})
}

func TestLS06_ASessionIsTiedToNoServer(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4, nodetest.Configure(clients))
		h, err := c.Node(3).Mutex("m").Lock(t.Context(), lock.WithTTL(3*time.Second))
		require.NoError(t, err)
		for range 2 {
			for voter := range 3 { // whoever the client talks to, it is among them, and so is the leader
				c.Crash(voter)
				time.Sleep(6 * time.Second)
				require.True(t, h.Valid(), "without n%d", voter)
				c.Restart(voter)
			}
		}
		require.NoError(t, h.Verify(t.Context()))
	})
}

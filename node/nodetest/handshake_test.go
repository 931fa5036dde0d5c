package nodetest_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// handshake is a cluster of three voters and one other node that has just started.
type handshake struct {
	*nodetest.Cluster
	leader, follower, spare int
}

func newHandshake(t *testing.T) handshake {
	t.Helper()
	c := nodetest.New(t, 4, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.ReplaceAfter = 8 * time.Second }))
	h := handshake{Cluster: c, leader: c.Index(c.WaitLeader(t.Context()))}
	voters := status(t, c.Node(h.leader)).Voters
	for i := range 4 {
		if !slices.Contains(voters, c.Node(i).Name()) {
			h.spare = i
		} else if i != h.leader {
			h.follower = i
		}
	}
	return h
}

// awaitMembers waits until all four nodes follow the log, as three voters and a standby.
func (h handshake) awaitMembers(t *testing.T) {
	t.Helper()
	until(t, time.Minute, "three voters and a standby", func() bool {
		for i := range 4 {
			if s := status(t, h.Node(i)); len(s.Voters) != 3 || len(s.Standbys) != 1 || s.Tolerates != 1 || s.Applied < 2 {
				return false
			}
		}
		return true
	})
	time.Sleep(5 * time.Second) // the leader must see the standby caught up twice
}

// order starts a membership change and returns shortly afterwards. The change may fail.
func (h handshake) order(t *testing.T, head time.Duration, change func(context.Context) error) {
	t.Helper()
	go func() {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		_ = change(ctx)
	}()
	time.Sleep(head)
}

func TestANodeThatMissesAStepOfAMembershipChangeBecomesAMemberAgain(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	// Each step returns the node that goes away at that moment.
	steps := map[string]func(*testing.T, handshake) int{
		"before it is added": func(_ *testing.T, h handshake) int {
			time.Sleep(2 * time.Second)
			return h.spare
		},
		"as it is added": func(t *testing.T, h handshake) int {
			for len(status(t, h.Node(h.leader)).Standbys) == 0 {
				time.Sleep(time.Millisecond)
			}
			return h.spare
		},
		"as it is promoted": func(t *testing.T, h handshake) int {
			h.awaitMembers(t)
			admin, name := h.Node(h.leader).Admin(), h.Node(h.spare).Name()
			h.order(t, 100*time.Microsecond, func(ctx context.Context) error { return admin.Promote(ctx, name) })
			return h.spare
		},
		"as it is demoted": func(t *testing.T, h handshake) int {
			h.awaitMembers(t)
			admin, name := h.Node(h.leader).Admin(), h.Node(h.follower).Name()
			h.order(t, 100*time.Microsecond, func(ctx context.Context) error { return admin.Demote(ctx, name) })
			return h.follower
		},
		"as it replaces a voter": func(t *testing.T, h handshake) int {
			h.awaitMembers(t)
			h.Crash(h.follower)
			for !slices.Contains(status(t, h.Node(h.leader)).Voters, h.Node(h.spare).Name()) {
				time.Sleep(5 * time.Millisecond)
			}
			h.Isolate(h.spare)
			h.Restart(h.follower)
			return h.spare
		},
	}
	for name, step := range steps {
		for how, crash := range map[string]bool{"crashed": true, "cut off": false} {
			t.Run(how+" "+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					h := newHandshake(t)
					away := step(t, h)
					if h.Isolate(away); crash {
						h.Crash(away)
					}
					time.Sleep(25 * time.Second)
					if h.Heal(); crash {
						h.Restart(away)
					}
					h.awaitMembers(t)
					require.NoError(t, h.Node(h.leader).Admin().Promote(t.Context(), h.Node(away).Name()))
				})
			})
		}
	}
}

func TestANodeThatCrashesWhileItIsDecommissionedCanJoinAgain(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, after := range []time.Duration{time.Millisecond, 250 * time.Millisecond, 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			h := newHandshake(t)
			h.awaitMembers(t)
			h.order(t, after, h.Node(h.follower).Decommission)
			h.Crash(h.follower)
			time.Sleep(30 * time.Second)
			h.Restart(h.follower)
			h.awaitMembers(t)
		})
	}
}

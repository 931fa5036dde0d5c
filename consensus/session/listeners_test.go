//go:build whitebox

package session_test

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/command"
)

func TestARenewalRepairsANoticeThatHadNoListener(t *testing.T) {
	for name, c := range map[string]struct {
		notice command.Event
		state  command.SessionState
	}{
		"assignment":   {command.Event{Kind: command.EventAssigned, N: 1}, command.SessionState{Open: true, Assigned: 1}},
		"cancellation": {command.Event{Kind: command.EventCancel, Seq: 1}, command.SessionState{Open: true, Cancels: 1}},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := newFake().keeper(t, "a", ttl)
			s, err := k.Default(t.Context())
			require.NoError(t, err)
			session.Event(s, c.notice)
			var rereads atomic.Int64
			s.Tasks(func(command.Event) { rereads.Add(1) })
			session.Renewed(s, session.Now(k), session.Now(k), c.state)
			time.Sleep(3 * session.NoticeGrace)
			require.EqualValues(t, 1, rereads.Load(), name)
		})
	}
}

// routeSpy calls before ahead of each Route.
type routeSpy struct {
	session.Cluster
	before func(id command.SessionID, fn func(command.Event))
}

func (r routeSpy) Route(id command.SessionID, fn func(command.Event)) (stop func()) {
	r.before(id, fn)
	return r.Cluster.Route(id, fn)
}

func spiedKeeper(t *testing.T, before func(k *session.Keeper, id command.SessionID, fn func(command.Event))) (k *session.Keeper) {
	t.Helper()
	spy := routeSpy{newFake(), func(id command.SessionID, fn func(command.Event)) { before(k, id, fn) }}
	k = session.NewKeeper(spy, "a", 1, 0, ttl, 0, slog.New(slog.DiscardHandler))
	t.Cleanup(k.Close)
	return k
}

// Another caller of Default could otherwise ask for a lock whose grant nobody hears.
func TestASessionIsRoutedBeforeOtherCallersCanUseIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := spiedKeeper(t, func(k *session.Keeper, _ command.SessionID, _ func(command.Event)) {
			require.Empty(t, session.All(k))
		})
		_, err := k.Default(t.Context())
		require.NoError(t, err)
	})
}

func TestASessionThatEndsWhileItIsRoutedIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := spiedKeeper(t, func(_ *session.Keeper, id command.SessionID, fn func(command.Event)) {
			fn(command.Event{Kind: command.EventClosed, Session: id})
		})
		s, err := k.Open(t.Context(), ttl)
		require.NoError(t, err)
		require.False(t, s.Valid())
		require.Empty(t, session.All(k))
	})
}

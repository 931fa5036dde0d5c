package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/transport"
)

func requireFound[T error](t *testing.T, inner error) {
	t.Helper()
	err := public(inner)
	require.ErrorAs(t, err, new(T))
	require.Equal(t, inner.Error(), err.Error())
}

func TestInternalErrorsReachUsersAsThePublicTypes(t *testing.T) {
	requireFound[*UnknownError](t, outcome.OutcomeLost(ErrSessionExpired))
	requireFound[*CompactedError](t, &outcome.CompactedError{Oldest: 7})
	requireFound[*StaleError](t, &outcome.StaleError{Age: AnyAge})
	requireFound[*SeatError](t, &outcome.SeatError{Order: "promote", Node: "n1"})
	damage := outcome.NewDamagedError("log", 3, "checksum", syscall.EIO)
	requireFound[*DamagedError](t, damage)
	wrapped := fmt.Errorf("start: %w", errors.Join(damage, ErrClosed))
	requireFound[*DamagedError](t, wrapped)
	require.ErrorIs(t, public(wrapped), syscall.EIO)
	require.ErrorIs(t, public(wrapped), ErrClosed)
	require.Same(t, ErrClosed, public(ErrClosed))
	require.NoError(t, public(nil))
}

func TestAnUnknownOutcomeOfARetryCanBeRetried(t *testing.T) {
	first := NewUnknownError(context.Canceled, func(context.Context) (any, error) { return nil, ErrClosed })
	require.ErrorAs(t, first.Retry(t.Context()), new(*UnknownError))
	_, err := Retry[int](t.Context(), first)
	require.ErrorAs(t, err, new(*UnknownError))
}

// requireAllSet fails for each field of a struct that has its zero value.
func requireAllSet(t *testing.T, v any) {
	t.Helper()
	for field, value := range reflect.ValueOf(v).Fields() {
		require.False(t, value.IsZero(), "%T.%s", v, field.Name)
	}
}

// Config and Peer are declared twice. A field that is added to one must be added to the other, and copied.
func TestEveryFieldOfConfigAndPeerIsConverted(t *testing.T) {
	cfg := Config{
		Name: "n", Boot: 1, Cluster: "c", FS: vfs.NewMem(), Dir: "d", Transport: new(transport.Transport), Roster: new(struct{ Roster }),
		Barred: func(bool, []string) error { return nil }, Expect: 1, Voters: 1, Standbys: 1, ReplaceAfter: 1, FinalizeAfter: 1,
		OnLeader: func(string, uint64) {}, FoundAlone: true, NonVoter: true, Zone: "z", Pace: LAN, Retain: Retention{Keep: 1}, Logger: slog.Default(),
		Access: new(struct{ access.Checker }),
	}
	requireAllSet(t, cfg)
	requireAllSet(t, cfg.inner())
	require.Nil(t, new(Config).inner().Roster, "Start must notice that it is missing")

	peer := Peer{Name: "n", Boot: 1, Addr: netip.MustParseAddrPort("127.0.0.1:1"), Zone: "z", Dead: true, Leaving: true, Announcement: Announcement{RaftID: 1}}
	requireAllSet(t, peer)
	inner := innerPeers([]Peer{peer})[0]
	inner.Unvetted = true // the engine sets it, so the public type lacks it
	requireAllSet(t, inner)
}

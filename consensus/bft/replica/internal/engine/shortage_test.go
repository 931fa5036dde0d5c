package engine

import (
	"context"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestACheckpointWaitsOutAShortageUntilTheReplicaStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, errs := slog.New(slog.DiscardHandler), []error{syscall.EMFILE, syscall.ENOSPC, syscall.EIO}
		require.ErrorIs(t, outlast(t.Context(), log, func() (err error) {
			err, errs = errs[0], errs[1:]
			return err
		}), syscall.EIO)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.ErrorIs(t, outlast(ctx, log, func() error { return syscall.EMFILE }), syscall.EMFILE)
	})
}

package node

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
)

func TestRestoreRefusesADamagedBackupBeforeItSendsAnything(t *testing.T) {
	err := new(Admin).Restore(t.Context(), strings.NewReader("clatter backup 1 {")) // this Admin has no node
	require.ErrorAs(t, err, new(*BackupError))
	require.ErrorIs(t, err, consensus.ErrInvalid)
	require.EqualError(t, err, "restore: no backup that can be restored: it is truncated: it ends in its first line")
}

// drip brings a byte a second.
type drip struct{ io.Reader }

func (d drip) Read(b []byte) (int, error) {
	time.Sleep(time.Second)
	return d.Reader.Read(b[:1])
}

func TestARestoreEndsWithItsCtxWhileItReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		began := time.Now()
		err := new(Admin).Restore(ctx, drip{strings.NewReader(`clatter backup 1 {"bytes":1000}` + "\n" + strings.Repeat("x", 2000))})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorIs(t, err, consensus.ErrNoQuorum, "nothing has happened")
		require.Less(t, time.Since(began), 12*time.Second)
	})
}

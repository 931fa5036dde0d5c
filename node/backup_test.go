package node

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/machine"
)

func TestADamagedBackupIsRefusedWhereverTheDamageIs(t *testing.T) {
	var b bytes.Buffer
	state := machine.New().Encode()
	require.NoError(t, writeBackup(t.Context(), &b, backupHead{Cluster: "orders", Bytes: int64(len(state))}, state))
	whole := b.Bytes()
	require.Equal(t, "clatter backup 1 {\"cluster\":\"orders\",", string(whole[:37]), "people know it by its first line")
	got, err := readBackup(iotest.OneByteReader(bytes.NewReader(whole)))
	require.NoError(t, err)
	require.Equal(t, state, got)
	for i := range whole {
		_, err := readBackup(bytes.NewReader(whole[:i]))
		require.IsType(t, &BackupError{}, err, "cut to %d bytes", i)
		require.ErrorIs(t, err, consensus.ErrInvalid)
		flipped := bytes.Clone(whole)
		flipped[i] ^= 0x20
		_, err = readBackup(bytes.NewReader(flipped))
		require.IsType(t, &BackupError{}, err, "byte %d of %d is another", i, len(whole))
	}
	broken := errors.New("the disk is gone")
	for _, n := range []int64{0, 10, 200} {
		_, err = readBackup(io.MultiReader(io.LimitReader(bytes.NewReader(whole), n), iotest.ErrReader(broken)))
		require.ErrorIs(t, err, broken, "what is wrong with the reader says nothing of the backup")
	}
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
		err := new(Admin).Restore(ctx, drip{strings.NewReader(backupMagic + `{"bytes":1000}` + "\n" + strings.Repeat("x", 2000))})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorIs(t, err, consensus.ErrNoQuorum, "nothing has happened")
		require.Less(t, time.Since(began), 12*time.Second)
	})
}

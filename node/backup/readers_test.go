//go:build whitebox

package backup

import (
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestARenameOutwaitsABriefReaderOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failFor := func(d time.Duration, err error) error {
			end := time.Now().Add(d)
			return pastReaders(t.Context(), func(_, _ string) error {
				if time.Now().Before(end) {
					return err
				}
				return nil
			})("a", "b")
		}
		require.NoError(t, failFor(300*time.Millisecond, fs.ErrPermission))
		require.ErrorIs(t, failFor(time.Minute, fs.ErrPermission), fs.ErrPermission)
		require.ErrorIs(t, failFor(time.Millisecond, fs.ErrNotExist), fs.ErrNotExist)
	})
}

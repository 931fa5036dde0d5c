package archive_test

import (
	"bytes"
	"crypto/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
)

// restoreOver restores an outdated backup into n, and returns the last automatic backup from before that.
func (f *fleet) restoreOver(n *node.Node) string {
	var outdated bytes.Buffer
	require.NoError(f, n.Admin().Snapshot(f.Context(), &outdated))
	f.put(n, "newer")
	time.Sleep(f.cfg.Backups.Interval * 11 / 10)
	last := f.store.backups()[0]
	require.NoError(f, n.Admin().Restore(f.Context(), &outdated))
	return last
}

func TestTheLastBackupBeforeARestoreStaysForAWeek(t *testing.T) {
	testsize.Medium(t)
	inBubble(t, func(f *fleet) {
		f.cfg.Backups.Keep, f.cfg.Backups.Key = backup.Retention{Last: 1, Hourly: -1, Daily: -1}, "the key of these backups"
		n := f.single()
		large := make([]byte, 400<<10) // only the start of such a backup is read
		_, _ = rand.Read(large)
		_, err := n.KV("").Put(f.Context(), "large", large)
		require.NoError(f, err)
		last := f.restoreOver(n)
		time.Sleep(3 * interval)
		require.Contains(f, f.store.backups(), last)
		require.Len(f, f.store.backups(), 3, "the others are the newest and the verified one")

		f.leave(n)
		n = f.single()
		time.Sleep(3 * interval)
		require.Contains(f, f.store.backups(), last, "a successor keeps it too")

		f.leave(n)
		time.Sleep(7 * 24 * time.Hour)
		f.single()
		time.Sleep(interval / 2)
		require.Len(f, f.store.backups(), 1)
	})
}

func TestRepeatedRestoresDoNotFillTheStore(t *testing.T) {
	testsize.Medium(t)
	inBubble(t, func(f *fleet) {
		f.cfg.Backups.Keep = backup.Retention{Last: 1, Hourly: -1, Daily: -1}
		n := f.single()
		var last []string
		for range 7 {
			last = append(last, f.restoreOver(n))
		}
		time.Sleep(2 * interval)
		require.Subset(f, f.store.backups(), last[2:])
		require.Len(f, f.store.backups(), 5+2)
	})
}

package archive_test

import (
	"context"
	"io"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// smallStore has room for claims, but not for backups.
type smallStore struct{ *memStore }

func (s smallStore) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if strings.HasSuffix(name, ".backup") {
		return syscall.ENOSPC
	}
	return s.memStore.Put(ctx, name, r, size)
}

func TestAClusterOnDisksThatHasServedWithoutABackupIsNotReplacedUnasked(t *testing.T) {
	revision := regexp.MustCompile(`"revision": ?"\d+"`)
	for name, c := range map[string]struct {
		dir                string
		neverServed, waits bool
	}{
		"missing volumes":            {dir: "/data", waits: true},
		"an interrupted first start": {dir: "/data", neverServed: true},
		"no disks":                   {},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fleet) {
				f.cfg.Dir, f.cfg.Backups.Store = c.dir, smallStore{f.store}
				first := f.single()
				f.put(first, "first")
				time.Sleep(interval)
				f.crash(first)
				require.Empty(f, f.store.backups())
				if c.neverServed {
					f.store.with(func() {
						for name, data := range f.store.objects {
							f.store.objects[name] = revision.ReplaceAll(data, []byte(`"revision":"0"`))
						}
					})
				}

				n := f.launch(1)[0]
				if c.waits {
					require.ErrorContains(f, n.Ready(f.within(time.Minute)), "would start an empty cluster")
					f.allow(n)
				}
				require.NoError(f, n.Ready(f.within(time.Minute)))
			})
		})
	}
}

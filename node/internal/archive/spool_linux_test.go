package archive_test

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/internal/archive"
	"github.com/clatter-go/clatter/node/internal/backupfile"
)

// largeReplica has a state that is worth a temporary file.
type largeReplica struct {
	soleVoter
	state   []byte
	written atomic.Uint64
}

func newLargeReplica(t *testing.T) *largeReplica {
	m := machine.New()
	do := func(session uint64, op command.Op, body command.Message) uint64 {
		index := m.Applied() + 1
		cmd := command.Encode(&command.Cmd{Session: command.SessionID(session), Seq: index, Op: op, Body: command.Encode(body)})
		out, err := m.Apply(index, 1, command.AppendEntry(nil, command.Stamp{Clock: 1}, [][]byte{cmd}))
		require.NoError(t, err)
		require.Equal(t, command.OK, out.Answers[0].Result.Code)
		return out.Answers[0].Result.N
	}
	session := do(0, command.OpOpenSession, &command.OpenSession{Node: "n0", TTL: uint64(time.Hour)})
	for range 9 {
		payload := make([]byte, 1_000_000)
		_, _ = rand.Read(payload)
		do(session, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: payload}}})
	}
	return &largeReplica{state: m.Encode()}
}

func (r *largeReplica) Copy(ctx context.Context, to backupfile.Target) error {
	return backupfile.InMemory(r.written.Add(1), 0, r.state)(ctx, to)
}

func (r *largeReplica) start(f *fleet, store backup.Store, dir string) *archive.Archiver {
	return archive.Start(archive.Config{
		Store: store, Interval: time.Minute, Keep: backup.Retention{Last: 3}, Cluster: "shop", Node: "n0", Durable: true, SpoolDir: dir,
		Keys: [][]byte{make([]byte, 32)}, Secrets: func() [][]byte { return [][]byte{[]byte("secret")} },
		Replica: r, Logger: slog.New(slog.NewTextHandler(f.log, nil)),
	})
}

// pausingStore waits before and after the upload of a backup.
type pausingStore struct {
	*memStore
	refuse atomic.Bool
}

func (s *pausingStore) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if size > 1<<20 {
		time.Sleep(400 * time.Millisecond)
		defer time.Sleep(400 * time.Millisecond)
		if s.refuse.Swap(false) {
			return errors.New("refused")
		}
	}
	return s.memStore.Put(ctx, name, r, size)
}

// openIn returns a path for each file of dir that this process has open.
func openIn(dir string) (paths []string) {
	all, _ := filepath.Glob("/proc/self/fd/*")
	for _, path := range all {
		if target, _ := os.Readlink(path); strings.HasPrefix(target, dir+"/") {
			paths = append(paths, path)
		}
	}
	return paths
}

// spoolDir returns a directory that can take a temporary file.
func spoolDir(t *testing.T) string {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	var info unix.Statfs_t
	require.NoError(t, unix.Statfs(dir, &info))
	fd, err := unix.Open(dir, unix.O_RDWR|unix.O_TMPFILE, 0o600)
	if err == nil {
		require.NoError(t, unix.Close(fd))
	}
	if err != nil || info.Type == unix.TMPFS_MAGIC {
		t.Skip("TMPDIR must be on a disk that supports O_TMPFILE")
	}
	return dir
}

func TestALargeBackupWaitsInAFileWithoutAName(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, c := range map[string]struct {
		after           time.Duration
		damage, refuse  bool
		failures, saved int
	}{
		"healthy":                   {saved: 1},
		"the store fails":           {refuse: true, failures: 1, saved: 1},
		"damaged before the upload": {damage: true, failures: 1, saved: 1},
		"damaged after the upload":  {after: 400 * time.Millisecond, damage: true, failures: 1, saved: 2},
	} {
		t.Run(name, func(t *testing.T) {
			dir, replica := spoolDir(t), newLargeReplica(t)
			inBubble(t, func(f *fleet) {
				store := &pausingStore{memStore: f.store}
				store.refuse.Store(c.refuse)
				a := replica.start(f, store, dir)
				defer a.Close()
				time.Sleep(200*time.Millisecond + c.after)
				open := openIn(dir)
				require.Len(f, open, 1)
				names, err := os.ReadDir(dir)
				require.NoError(f, err)
				require.Empty(f, names, "a crash would leave these")
				if c.damage {
					require.NoError(f, os.Truncate(open[0], 4<<20))
				}

				time.Sleep(30 * time.Second)
				status := a.Status()
				require.EqualValues(f, c.failures, status.Failures, f.log.String())
				require.Len(f, f.store.backups(), c.saved)
				require.Equal(f, status.Newest, status.Verified)
				require.NotContains(f, f.log.String(), "cannot decode")
				require.Empty(f, openIn(dir))
			})
		})
	}
}

func TestAFinalBackupSucceedsIfItsTemporaryFileFails(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, after := range []time.Duration{200 * time.Millisecond, 600 * time.Millisecond} {
		t.Run(after.String(), func(t *testing.T) {
			dir, replica := spoolDir(t), newLargeReplica(t)
			inBubble(t, func(f *fleet) {
				a := replica.start(f, &pausingStore{memStore: f.store}, dir)
				a.Close()
				left := make(chan error, 1)
				go func() { left <- a.Leave(f.within(25*time.Second), true) }()
				time.Sleep(after)
				for _, path := range openIn(dir) {
					require.NoError(f, os.Truncate(path, 0))
				}
				require.NoError(f, <-left)
				a.Close()
				require.Contains(f, f.log.String(), "check its disk")
				require.Contains(f, f.store.backups(), a.Status().Newest)
			})
		})
	}
}

package spool

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"io"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

const (
	state   = 2 * smallFile
	reserve = 2*state + logReserve
	tail    = 1000
)

// fakeDisk is a file system with one temporary file.
type fakeDisk struct {
	mu                sync.Mutex
	data              []byte
	capacity, quota   int64
	peak              int
	readErr           error
	hang, beforeReads chan struct{}
	log               bytes.Buffer
}

func (d *fakeDisk) with(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
}

func (d *fakeDisk) used() (n int) {
	d.with(func() { n = len(d.data) })
	return n
}

func (d *fakeDisk) WriteAt(p []byte, at int64) (n int, err error) {
	if d.hang != nil {
		<-d.hang
	}
	if d.quota > 0 && at >= d.quota {
		return 0, syscall.EDQUOT
	}
	d.with(func() {
		d.data = append(d.data[:at], p...)
		d.peak = max(d.peak, len(d.data))
	})
	return len(p), nil
}

func (d *fakeDisk) ReadAt(p []byte, at int64) (n int, err error) {
	var pause chan struct{}
	d.with(func() { pause, d.beforeReads = d.beforeReads, nil })
	if pause != nil {
		<-pause
	}
	d.with(func() {
		if err = d.readErr; err == nil {
			n, err = bytes.NewReader(d.data).ReadAt(p, at)
		}
	})
	return n, err
}

func (d *fakeDisk) Truncate(size int64) error {
	d.with(func() { d.data = d.data[:size] })
	return nil
}

func (d *fakeDisk) Close() error { return d.Truncate(0) }

func (d *fakeDisk) Available() (n int64, _ error) {
	d.with(func() { n = d.capacity - int64(len(d.data)) })
	return n, nil
}

func onDisk(t *testing.T, test func(*testing.T, *fakeDisk, *Dir)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := &fakeDisk{capacity: 1 << 40, data: make([]byte, 0, 20*blockBytes)}
		dir := NewDir("data", slog.New(slog.NewTextHandler(&disk.log, nil)))
		dir.create = func() (tempFile, error) { return disk, nil }
		test(t, disk, dir)
		dir.Wait()
		require.Zero(t, disk.used())
	})
}

// write returns a file of 20 blocks and a tail, once the disk has taken what it can.
func write(t *testing.T, dir *Dir) (*File, []byte) {
	want := make([]byte, 20*blockBytes+tail)
	_, _ = rand.Read(want)
	f := New()
	dir.Offload(f, state)
	for part := range slices.Chunk(want, 100_000) {
		_, err := f.Write(part)
		require.NoError(t, err)
	}
	time.Sleep(time.Second)
	synctest.Wait()
	return f, want
}

func inMemory(f *File) (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.blocks {
		n += len(b.data)
	}
	return n
}

func requireContent(t *testing.T, want []byte, f *File) {
	t.Helper()
	got, err := io.ReadAll(io.NewSectionReader(f, 0, f.Size()+1))
	require.NoError(t, err)
	require.True(t, bytes.Equal(want, got))
	require.Equal(t, sha256.Sum256(want), [sha256.Size]byte(f.Sum()))
}

func TestAFileMovesToTheDiskUntilItIsClosed(t *testing.T) {
	onDisk(t, func(t *testing.T, disk *fakeDisk, dir *Dir) {
		for range 2 {
			f, want := write(t, dir)
			require.Equal(t, tail, inMemory(f))
			requireContent(t, want, f)
			f.Close()
			_, err := f.ReadAt(make([]byte, 1), 0)
			require.ErrorIs(t, err, fs.ErrClosed)
		}
		require.Empty(t, disk.log.String())
	})
}

func TestDrainingFreesWhatWasRead(t *testing.T) {
	onDisk(t, func(t *testing.T, _ *fakeDisk, _ *Dir) {
		f, want := write(t, nil)
		defer f.Close()
		got, err := io.ReadAll(f.Drain())
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, got))
		require.Less(t, inMemory(f), len(want)/2)
	})
}

func TestAFileThatDoesNotFitBesideTheLogStaysInMemory(t *testing.T) {
	testsize.LargeRaced(t)
	for name, c := range map[string]struct{ capacity, quota, most int64 }{
		"full":        {0, 0, 0},
		"nearly full": {reserve, 0, 0},
		"half fits":   {reserve + 10*blockBytes, 0, 10 * blockBytes},
		"quota":       {1 << 40, 5 * blockBytes, 5 * blockBytes},
	} {
		t.Run(name, func(t *testing.T) {
			onDisk(t, func(t *testing.T, disk *fakeDisk, dir *Dir) {
				disk.capacity, disk.quota = c.capacity, c.quota
				f, want := write(t, dir)
				defer f.Close()
				require.EqualValues(t, c.most, disk.peak)
				require.Zero(t, disk.used())
				requireContent(t, want, f)
				require.Contains(t, disk.log.String(), "held in memory")
			})
		})
	}
}

func TestAFileGivesItsSpaceBackWhenTheDiskFillsDuringARead(t *testing.T) {
	onDisk(t, func(t *testing.T, disk *fakeDisk, dir *Dir) {
		f, want := write(t, dir)
		defer f.Close()
		resume := make(chan struct{})
		disk.with(func() { disk.capacity, disk.beforeReads = reserve, resume })
		time.AfterFunc(time.Second, func() { close(resume) })
		requireContent(t, want, f)
		require.Zero(t, disk.used())
		require.False(t, dir.distrusted())
	})
}

func TestADiskThatHangsHoldsUpNoFile(t *testing.T) {
	onDisk(t, func(t *testing.T, disk *fakeDisk, dir *Dir) {
		disk.hang = make(chan struct{})
		defer close(disk.hang)
		for range 2 {
			f, want := write(t, dir)
			requireContent(t, want, f)
			f.Close()
			require.Zero(t, inMemory(f))
			dir.Wait()
		}
	})
}

func TestADiskThatFailsAReadIsReportedAndNotUsedForAWhile(t *testing.T) {
	testsize.LargeRaced(t)
	for name, damage := range map[string]func(*fakeDisk){
		"flipped bit": func(d *fakeDisk) { d.data[blockBytes+1] ^= 1 },
		"read error":  func(d *fakeDisk) { d.readErr = syscall.EIO },
		"truncated":   func(d *fakeDisk) { d.readErr = io.EOF },
		"hung": func(d *fakeDisk) {
			resume := make(chan struct{})
			d.beforeReads = resume
			time.AfterFunc(time.Minute, func() { close(resume) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			onDisk(t, func(t *testing.T, disk *fakeDisk, dir *Dir) {
				f, _ := write(t, dir)
				disk.with(func() { damage(disk) })
				_, err := io.ReadAll(f.Drain())
				require.ErrorIs(t, err, ErrUnreadable)
				require.NotErrorIs(t, err, io.EOF)
				require.Contains(t, disk.log.String(), "check its disk")
				f.Close()

				f, want := write(t, dir)
				require.Zero(t, disk.used())
				requireContent(t, want, f)
				f.Close()

				time.Sleep(distrustFor)
				require.False(t, dir.distrusted())
			})
		})
	}
}

func TestARetainedFileOutlastsDrainingAndClosing(t *testing.T) {
	onDisk(t, func(t *testing.T, _ *fakeDisk, dir *Dir) {
		f, want := write(t, dir)
		require.True(t, f.Retain())
		_, err := io.Copy(io.Discard, f.Drain())
		require.NoError(t, err)
		f.Close()
		require.False(t, f.Retain())
		time.Sleep(time.Minute)
		requireContent(t, want, f)
		f.Release()
		require.Zero(t, inMemory(f))
	})
}

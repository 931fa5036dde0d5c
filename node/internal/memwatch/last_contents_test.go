package memwatch

import (
	"io/fs"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// failingFS fails to open the files whose names have the prefix.
type failingFS struct {
	fs.FS
	prefix string
	err    error
}

func (f failingFS) Open(name string) (fs.File, error) {
	if strings.HasPrefix(name, f.prefix) {
		return nil, &fs.PathError{Op: "open", Path: name, Err: f.err}
	}
	return f.FS.Open(name)
}

// containerOf returns the files of a container on a machine with 8 KiB.
func containerOf(limit string) fstest.MapFS {
	return fstest.MapFS{
		"proc/meminfo":        {Data: []byte("MemTotal: 8 kB\n")},
		"proc/self/cgroup":    {Data: []byte("0::/a\n")},
		"proc/self/mountinfo": {Data: []byte("30 23 0:26 / /cg rw - cgroup2 cgroup2 rw\n")},
		"cg/a/memory.max":     {Data: []byte(limit + "\n")},
	}
}

func TestUnreadableFilesKeepThePreviousSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, err := range []error{syscall.EMFILE, syscall.ENOMEM, syscall.EIO, syscall.EACCES} {
			for _, prefix := range []string{"", "cg/", "proc/self/cgroup", "proc/self/mountinfo"} {
				var h Host
				require.EqualValues(t, 500, h.size(containerOf("500")))
				time.Sleep(rereadAfter)
				require.EqualValues(t, 500, h.size(failingFS{containerOf("500"), prefix, err}), "%v at %q", err, prefix)
				time.Sleep(rereadAfter)
				require.EqualValues(t, 700, h.size(containerOf("700")))
				time.Sleep(rereadAfter)
				require.EqualValues(t, 8192, h.size(failingFS{containerOf("700"), "cg/", fs.ErrNotExist}))
			}
		}
	})
}

func TestAFailedFirstReadingDoesNotTakeTheMachineForTheContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Host
		require.Zero(t, h.size(failingFS{containerOf("500"), "cg/", syscall.EMFILE}))
		time.Sleep(time.Second)
		require.EqualValues(t, 500, h.size(containerOf("500")))
	})
}

func TestAForbiddenFileLeavesTheOthersInForce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.EqualValues(t, 8192, new(Host).size(failingFS{containerOf("500"), "cg/", syscall.EACCES}))
		require.EqualValues(t, 500, new(Host).size(failingFS{containerOf("500"), "proc/meminfo", syscall.ENOTCONN}))

		var h Host
		require.EqualValues(t, 500, h.size(failingFS{containerOf("500"), "cg/memory", syscall.EACCES}))
		time.Sleep(rereadAfter)
		require.EqualValues(t, 300, h.size(failingFS{containerOf("300"), "cg/memory", syscall.EACCES}))
	})
}

//go:build upgrade

package main

import (
	"bytes"
	"os"
	"strings"
	"sync/atomic"

	"github.com/clatter-go/clatter/internal/vfs"
)

// The steps of a finalization on one node.
const (
	beforeAppend   = "before-append"   // the entry that raises the version is about to be written
	afterAppend    = "after-append"    // it is synced but not acknowledged
	afterApply     = "after-apply"     // the node reports the new version
	beforeSnapshot = "before-snapshot" // the next snapshot is written but still has its temporary name
	afterSnapshot  = "after-snapshot"  // it is in place, and the log is not compacted yet
)

// raiseVersion is the stored form of the command that sets the newest cluster version, with its length.
var raiseVersion = []byte{7, 0, 0, 0, 0, 60, 1, newestVersion}

// crash ends the process like kill -9.
func crash() {
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Kill() // if it fails, the test times out waiting for the exit
	}
	select {}
}

// crashingFS is the real file system, except that the process dies at one step.
type crashingFS struct {
	vfs.FS
	step     string
	appended atomic.Bool
}

func newCrashingFS(step string) *crashingFS { return &crashingFS{FS: vfs.OS(), step: step} }

func (c *crashingFS) reach(step string) {
	if step == c.step {
		crash()
	}
}

func (c *crashingFS) Create(name string) (vfs.File, error) { return c.wrap(c.FS.Create(name)) }
func (c *crashingFS) Open(name string) (vfs.File, error)   { return c.wrap(c.FS.Open(name)) }

func (c *crashingFS) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &crashingFile{f, c}, nil
}

func (c *crashingFS) Rename(from, to string) error {
	if c.appended.Load() && strings.HasSuffix(to, ".snap") {
		c.reach(beforeSnapshot)
		defer c.reach(afterSnapshot)
	}
	return c.FS.Rename(from, to)
}

type crashingFile struct {
	vfs.File
	fs *crashingFS
}

func (f *crashingFile) WriteAt(b []byte, at int64) (int, error) {
	if bytes.Contains(b, raiseVersion) {
		f.fs.reach(beforeAppend)
		f.fs.appended.Store(true)
	}
	return f.File.WriteAt(b, at)
}

func (f *crashingFile) Sync() error {
	if f.fs.appended.Load() {
		defer f.fs.reach(afterAppend)
	}
	return f.File.Sync()
}

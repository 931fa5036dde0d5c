package fleettest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node/backup"
)

const storeLatency = 5 * time.Millisecond

// storeFailure is what a faulty store does with a call.
type storeFailure string

const (
	fails        storeFailure = "fails"
	hangs        storeFailure = "hangs"
	listsNothing storeFailure = "lists nothing"
)

// storeFault affects the calls from some machines until it is over.
type storeFault struct {
	failure storeFailure
	addrs   []string // nil: all
	until   time.Time
}

// bucket is the backup store that all pods share.
type bucket struct {
	mu      sync.Mutex
	objects map[string][]byte
	faults  []storeFault
}

func newBucket() *bucket { return &bucket{objects: map[string][]byte{}} }

// copyTo copies all files, and deletes none.
func (b *bucket) copyTo(to *bucket) *bucket {
	b.mu.Lock()
	defer b.mu.Unlock()
	to.mu.Lock()
	defer to.mu.Unlock()
	maps.Copy(to.objects, b.objects)
	return to
}

// moveAway removes the files whose names begin with prefix, and returns their contents.
func (b *bucket) moveAway(prefix string) (files [][]byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name, data := range b.objects {
		if strings.HasPrefix(name, "fleet/"+prefix) {
			files = append(files, data)
			delete(b.objects, name)
		}
	}
	return files
}

func (b *bucket) repair() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.faults = nil
}

func (b *bucket) inject(fault storeFault) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.faults = append(b.faults, fault)
}

func (b *bucket) does(failure storeFailure, addr string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.faults, func(f storeFault) bool {
		return f.failure == failure && time.Now().Before(f.until) && (f.addrs == nil || slices.Contains(f.addrs, addr))
	})
}

// mount is one process's access to the bucket. All nodes share the fake clock, so it simulates the
// offset of a machine's clock by shifting the times in file names and claims, in both directions.
type mount struct {
	bucket  *bucket
	process *process
}

// call applies the faults, and then runs fn with the bucket locked.
func (m mount) call(ctx context.Context, fn func(objects map[string][]byte) error) error {
	addr := m.process.pod.addr
	for wait := storeLatency; sleep(ctx, wait) && m.process.running() && m.bucket.does(hangs, addr); {
		wait = 100 * time.Millisecond
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case !m.process.running():
		return errors.New("the process has ended")
	case m.bucket.does(fails, addr):
		return errors.New("stale file handle")
	}
	m.bucket.mu.Lock()
	defer m.bucket.mu.Unlock()
	return fn(m.bucket.objects)
}

// conditionalMount is the mount of a store that has conditional writes.
type conditionalMount struct{ mount }

func (m conditionalMount) PutIfAbsent(ctx context.Context, name string, r io.Reader, _ int64) error {
	return m.put(ctx, name, r, false)
}

func (m mount) Put(ctx context.Context, name string, r io.Reader, _ int64) error {
	return m.put(ctx, name, r, true)
}

func (m mount) put(ctx context.Context, name string, r io.Reader, replace bool) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	offset := m.process.pod.offset
	return m.call(ctx, func(objects map[string][]byte) error {
		if _, exists := objects[shift(name, offset)]; exists && !replace {
			return fs.ErrExist
		}
		objects[shift(name, offset)] = shiftClaim(name, data, offset)
		return nil
	})
}

func (m mount) Get(ctx context.Context, name string) (r io.ReadCloser, err error) {
	offset := m.process.pod.offset
	err = m.call(ctx, func(objects map[string][]byte) error {
		data, ok := objects[shift(name, offset)]
		if !ok {
			return fs.ErrNotExist
		}
		r = io.NopCloser(bytes.NewReader(shiftClaim(name, data, -offset)))
		return nil
	})
	return r, err
}

func (m mount) List(ctx context.Context, folder string) (all []backup.Object, err error) {
	blind := m.bucket.does(listsNothing, m.process.pod.addr)
	err = m.call(ctx, func(objects map[string][]byte) error {
		for name, data := range objects {
			if !blind && strings.HasPrefix(name, folder+"/") {
				all = append(all, backup.Object{Name: shift(name, -m.process.pod.offset), Size: int64(len(data))})
			}
		}
		return nil
	})
	return all, err
}

func (m mount) Delete(ctx context.Context, name string) error {
	return m.call(ctx, func(objects map[string][]byte) error {
		delete(objects, shift(name, m.process.pod.offset))
		return nil
	})
}

var timestamp = regexp.MustCompile(`\d{8}T\d{6}|\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d`)

// shift moves every time in text by offset, which is in whole seconds.
func shift(text string, offset time.Duration) string {
	if offset == 0 {
		return text
	}
	return timestamp.ReplaceAllStringFunc(text, func(stamp string) string {
		for _, layout := range []string{"20060102T150405", "2006-01-02T15:04:05"} {
			if t, err := time.Parse(layout, stamp); err == nil && !t.IsZero() {
				return t.Add(offset).Format(layout)
			}
		}
		return stamp
	})
}

func shiftClaim(name string, data []byte, offset time.Duration) []byte {
	if !strings.HasSuffix(name, ".claim") {
		return data
	}
	return []byte(shift(string(data), offset))
}

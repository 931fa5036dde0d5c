package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/clatter-go/clatter/node/backup"
)

const (
	callTimeout = 20 * time.Second // of a call of the store, plus the transfer at slowestRate
	slowestRate = 128 << 10        // bytes a second
	maxCalls    = 4                // in flight, including abandoned ones
)

// folder is one cluster name's part of a store. It shields the node from a store that hangs or panics.
type folder struct {
	store backup.Store
	name  string
	calls chan struct{}
}

// call runs fn with a time limit for size bytes. A system call on a dead network mount cannot be
// interrupted, so fn is abandoned when ctx ends: after an error, its results must not be read.
func (f *folder) call(ctx context.Context, what string, size int64, fn func(context.Context) error) error {
	limit := callTimeout + time.Duration(size/slowestRate)*time.Second
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no answer within %v", limit))
	defer cancel()
	done := make(chan error, 1)
	select {
	case f.calls <- struct{}{}:
		go func() {
			defer func() {
				<-f.calls
				if r := recover(); r != nil {
					done <- fmt.Errorf("panic: %v", r)
				}
			}()
			done <- fn(ctx)
		}()
	case <-ctx.Done():
	}
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s in the backup store: %w", what, err)
	}
	return nil
}

func (f *folder) path(name string) string { return f.name + "/" + name }

func (f *folder) list(ctx context.Context) (catalog, error) {
	var objects []backup.Object
	err := f.call(ctx, "list "+f.path(""), 0, func(ctx context.Context) (err error) {
		objects, err = f.store.List(ctx, f.name)
		return err
	})
	if err != nil {
		return catalog{}, err
	}
	return newCatalog(objects), nil
}

func (f *folder) put(ctx context.Context, name string, r io.Reader, size int64) error {
	return f.call(ctx, "write "+f.path(name), size, func(ctx context.Context) error {
		return f.store.Put(ctx, f.path(name), r, size)
	})
}

// read copies at most limit bytes of an object to w.
func (f *folder) read(ctx context.Context, name string, limit int64, w io.Writer) error {
	return f.call(ctx, "read "+f.path(name), limit, func(ctx context.Context) error {
		r, err := f.store.Get(ctx, f.path(name))
		if err != nil {
			return err
		}
		defer func() { _ = r.Close() }()
		_, err = io.Copy(w, io.LimitReader(r, limit))
		return err
	})
}

func (f *folder) delete(ctx context.Context, name string) error {
	return f.call(ctx, "delete "+f.path(name), 0, func(ctx context.Context) error { return f.store.Delete(ctx, f.path(name)) })
}

// writeError is a failure of putAndCompare before the object was stored.
type writeError struct{ error }

func (e writeError) Unwrap() error { return e.error }

// putAndCompare writes an object and reads it back. It deletes one that differs.
func (f *folder) putAndCompare(ctx context.Context, name string, data *blocks) error {
	if err := f.put(ctx, name, data.reader(), data.size); err != nil {
		return writeError{err}
	}
	stored := sha256.New()
	if err := f.read(ctx, name, data.size+1, stored); err != nil {
		return err
	}
	written := sha256.New()
	for _, part := range data.parts {
		written.Write(part)
	}
	if !bytes.Equal(stored.Sum(nil), written.Sum(nil)) {
		return errors.Join(fmt.Errorf("read back %s: the backup store returned other bytes than were written", f.path(name)), f.delete(ctx, name))
	}
	return nil
}

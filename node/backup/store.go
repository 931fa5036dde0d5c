// Package backup has the stores for a cluster's automatic backups; see node.BackupConfig.
// The nested module s3backup adds S3-compatible storage.
package backup

import (
	"context"
	"io"
)

// Store keeps named objects. A name has the form "folder/file". Methods are called concurrently, and
// what one node has written must be visible to all as soon as Put has returned.
type Store interface {
	// Put durably creates or replaces an object with size bytes from r. Readers never see a part of it.
	Put(ctx context.Context, name string, r io.Reader, size int64) error

	// Get opens an object.
	Get(ctx context.Context, name string) (io.ReadCloser, error)

	// List returns all objects of a folder, in any order. A missing folder is empty. A missing store
	// must be an error: a new cluster starts without data if the list is empty.
	List(ctx context.Context, folder string) ([]Object, error)

	// Delete removes an object. It returns nil if there is none.
	Delete(ctx context.Context, name string) error
}

// ConditionalStore is a [Store] that can create an object only if it does not exist. A new cluster uses
// that to reserve its generation, so that of two clusters that start together exactly one proceeds.
// With any other store, both may have to try again.
type ConditionalStore interface {
	Store

	// PutIfAbsent is Put for an object that must not exist yet. Of concurrent calls for one name, at
	// most one succeeds. The error matches [io/fs.ErrExist] if the object exists, and
	// [errors.ErrUnsupported] if this store cannot make conditional writes after all.
	//
	// Readers may see a part of the object until the call has returned, or after a crash.
	PutIfAbsent(ctx context.Context, name string, r io.Reader, size int64) error
}

// Object is an entry of [Store.List].
type Object struct {
	Name string // including the folder
	Size int64
}

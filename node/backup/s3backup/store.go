// Package s3backup keeps a cluster's automatic backups in S3-compatible storage.
package s3backup

import (
	"context"
	"errors"
	"io"
	"maps"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/clatter-go/clatter/node/backup"
)

// Store is a [backup.Store] in a bucket. It needs the permissions s3:ListBucket, s3:GetObject,
// s3:PutObject and s3:DeleteObject below its prefix.
type Store struct {
	// Client makes every request, so its credentials, region, transport and retries apply.
	Client *minio.Client

	// Bucket must exist.
	Bucket string

	// Prefix is a folder in the bucket, with or without slashes around it. Default: none.
	Prefix string

	// PutOptions apply to every upload, for example for server-side encryption or tags. A
	// customer-provided encryption key is used for downloads too.
	PutOptions minio.PutObjectOptions
}

var _ backup.Store = (*Store)(nil)

func (s *Store) key(name string) (string, error) {
	if s == nil || s.Client == nil {
		return "", errors.New("s3backup: Store.Client is not set")
	}
	return path.Join("/", s.Prefix, name)[1:], nil
}

// Put uploads an object.
func (s *Store) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	key, err := s.key(name)
	if err != nil {
		return err
	}
	options := s.PutOptions
	options.UserMetadata = maps.Clone(options.UserMetadata) // the client adds checksum headers to it
	_, err = s.Client.PutObject(ctx, s.Bucket, key, r, size, options)
	return err
}

// Get downloads an object.
func (s *Store) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	key, err := s.key(name)
	if err != nil {
		return nil, err
	}
	r, _, _, err := minio.Core{Client: s.Client}.GetObject(ctx, s.Bucket, key, minio.GetObjectOptions{ServerSideEncryption: s.PutOptions.ServerSideEncryption})
	return r, err
}

// List returns the objects of a folder.
func (s *Store) List(ctx context.Context, folder string) ([]backup.Object, error) {
	key, err := s.key(folder)
	if err != nil {
		return nil, err
	}
	var all []backup.Object
	for o := range s.Client.ListObjectsIter(ctx, s.Bucket, minio.ListObjectsOptions{Prefix: key + "/"}) {
		if o.Err != nil {
			return nil, o.Err
		}
		if !strings.HasSuffix(o.Key, "/") {
			all = append(all, backup.Object{Name: folder + strings.TrimPrefix(o.Key, key), Size: o.Size})
		}
	}
	return all, ctx.Err() // the client may end a cancelled listing without an error
}

// Delete removes an object.
func (s *Store) Delete(ctx context.Context, name string) error {
	key, err := s.key(name)
	if err != nil {
		return err
	}
	err = s.Client.RemoveObject(ctx, s.Bucket, key, minio.RemoveObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil
	}
	return err
}

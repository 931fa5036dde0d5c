// Package s3backup keeps a cluster's automatic backups in S3-compatible storage.
package s3backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/clatter-go/clatter/node/backup"
)

// Store is a [backup.ConditionalStore] in a bucket. It needs the permissions s3:ListBucket, s3:GetObject,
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

var _ backup.ConditionalStore = (*Store)(nil)

func (s *Store) key(name string) (string, error) {
	if s == nil || s.Client == nil {
		return "", errors.New("s3backup: Store.Client is not set")
	}
	return path.Join("/", s.Prefix, name)[1:], nil
}

// errNotS3 is for an answer with status 200 that the client has accepted, although it is not from S3.
var errNotS3 = errors.New("s3backup: the server answered with status 200, but not as S3 does: " +
	"check that the endpoint is the S3 API, and that no proxy answers with a web page in its place")

// Put uploads an object, and checks that the bucket has it.
func (s *Store) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	key, err := s.key(name)
	if err != nil {
		return err
	}
	return s.upload(ctx, key, r, size, s.PutOptions)
}

// PutIfAbsent is Put with the header If-None-Match. It returns [errors.ErrUnsupported] if the server
// rejects that header. A server that ignores it replaces the object.
func (s *Store) PutIfAbsent(ctx context.Context, name string, r io.Reader, size int64) error {
	key, err := s.key(name)
	if err != nil {
		return err
	}
	options := s.PutOptions
	// Conditions are kept in a map that the copy shares with PutOptions.
	if h := options.Header(); h.Get("If-Match")+h.Get("If-None-Match") != "" {
		return fmt.Errorf("s3backup: PutOptions has a condition of its own: %w", errors.ErrUnsupported)
	}
	options.SetMatchETagExcept("*")
	options.DisableMultipart = true // some servers check the condition only for a single request
	err = s.upload(ctx, key, r, size, options)
	switch minio.ToErrorResponse(err).StatusCode {
	case http.StatusPreconditionFailed, http.StatusNotModified:
		return fmt.Errorf("%w: %w", fs.ErrExist, err)
	case http.StatusNotImplemented, http.StatusBadRequest, http.StatusMethodNotAllowed:
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	return err
}

func (s *Store) upload(ctx context.Context, key string, r io.Reader, size int64, options minio.PutObjectOptions) error {
	options.UserMetadata = maps.Clone(options.UserMetadata) // the client adds checksum headers to it
	sent, err := s.Client.PutObject(ctx, s.Bucket, key, r, size, options)
	if err != nil {
		return err
	}
	// The client takes any answer with status 200 for success.
	stored, err := s.Client.StatObject(ctx, s.Bucket, key, s.getOptions())
	switch {
	case err != nil && sent.ETag == "":
		return fmt.Errorf("%w: %w", errNotS3, err)
	case err != nil:
		return fmt.Errorf("s3backup: look up the object after its upload: %w", err)
	// Another size alone proves nothing, because another node may have replaced the object.
	case s.isPage(stored), stored.Size != size && sent.ETag == "":
		return errNotS3
	}
	return nil
}

func (s *Store) getOptions() minio.GetObjectOptions {
	return minio.GetObjectOptions{ServerSideEncryption: s.PutOptions.ServerSideEncryption}
}

// isPage reports whether an answer is HTML, although objects are not uploaded as that.
func (s *Store) isPage(info minio.ObjectInfo) bool {
	html := func(contentType string) bool { return strings.Contains(strings.ToLower(contentType), "html") }
	return html(info.ContentType) && !html(s.PutOptions.ContentType)
}

// Get downloads an object.
func (s *Store) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	key, err := s.key(name)
	if err != nil {
		return nil, err
	}
	r, info, _, err := minio.Core{Client: s.Client}.GetObject(ctx, s.Bucket, key, s.getOptions())
	if err == nil && s.isPage(info) {
		return nil, errors.Join(errNotS3, r.Close())
	}
	return r, err
}

// pageSize is the number of entries in a full page of a listing.
const pageSize = 1000

// List returns the objects of a folder.
func (s *Store) List(ctx context.Context, folder string) ([]backup.Object, error) {
	key, err := s.key(folder)
	if err != nil {
		return nil, err
	}

	var all []backup.Object
	entries, last := 0, ""
	add := func(o minio.ObjectInfo) {
		entries, last = entries+1, max(last, o.Key)
		if !strings.HasSuffix(o.Key, "/") {
			all = append(all, backup.Object{Name: folder + strings.TrimPrefix(o.Key, key), Size: o.Size})
		}
	}

	for o := range s.Client.ListObjectsIter(ctx, s.Bucket, minio.ListObjectsOptions{Prefix: key + "/", MaxKeys: pageSize}) {
		if o.Err != nil {
			return nil, o.Err
		}
		add(o)
	}

	// The iterator takes any well-formed document for an empty last page, so such an end is confirmed.
	for after, token, more := last, "", entries%pageSize == 0; more && ctx.Err() == nil; {
		page, err := s.checkedPage(ctx, key+"/", after, token)
		if err != nil {
			return nil, err
		}
		for _, o := range page.Contents {
			if o.Key > after { // a server may ignore start-after
				add(o)
			}
		}
		token, more = page.NextContinuationToken, page.IsTruncated
	}

	return all, ctx.Err() // the client may end a cancelled listing without an error
}

// checkedPage returns a page of a listing, or an error if the answer is another document. The only call
// of the client that shows the difference takes no context. If ctx ends first, that request is left to
// the time limits of the client's transport.
func (s *Store) checkedPage(ctx context.Context, prefix, after, token string) (minio.ListBucketV2Result, error) {
	var page minio.ListBucketV2Result
	done := make(chan error, 1)
	go func() {
		var err error
		page, err = minio.Core{Client: s.Client}.ListObjectsV2(s.Bucket, prefix, after, token, "/", pageSize)
		if err == nil && page.Name == "" && page.Prefix == "" && page.MaxKeys == 0 && len(page.Contents) == 0 {
			err = errNotS3
		}
		done <- err
	}()
	select {
	case err := <-done:
		return page, err
	case <-ctx.Done():
		return minio.ListBucketV2Result{}, ctx.Err()
	}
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

package s3backup_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"log/slog"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/backup/s3backup"
)

const bucket = "backups"

// countingTransport stands for a user's own transport. It uses no proxy.
type countingTransport struct {
	http.Transport
	requests atomic.Int64
}

func (c *countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	c.requests.Add(1)
	return c.Transport.RoundTrip(r)
}

// connect returns a client for a user of testdata/users.json.
func connect(t *testing.T, user string, transport *countingTransport) *minio.Client {
	port := os.Getenv("CLATTER_TEST_S3_PORT")
	if port == "" {
		t.Skip("it needs the server on loopback that `.ci/run s3` starts")
	}
	client, err := minio.New("127.0.0.1:"+port, &minio.Options{Creds: credentials.NewStaticV4(user, user+"-secret", ""), Region: "us-east-1", Transport: transport})
	require.NoError(t, err)
	return client
}

// newStore returns an empty store of a user who may only use the bucket's objects.
func newStore(t *testing.T, transport *countingTransport) *s3backup.Store {
	admin := connect(t, "admin", &countingTransport{})
	exists, err := admin.BucketExists(t.Context(), bucket)
	require.NoError(t, err)
	if !exists {
		require.NoError(t, admin.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}))
	}
	return &s3backup.Store{Client: connect(t, "app", transport), Bucket: bucket, Prefix: "/team a/" + rand.Text() + "/"}
}

func TestAClusterComesBackFromTheBucket(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	store := newStore(t, &countingTransport{})
	for starts := range 3 {
		n, err := node.Start(ctx, node.Config{Logger: slog.New(slog.NewTextHandler(t.Output(), nil)), Backups: node.BackupConfig{Store: store, Key: "sixteen bytes or more"}})
		require.NoError(t, err)
		t.Cleanup(func() { _ = n.Close() })
		count, err := n.Counter("starts").Add(ctx, 1)
		require.NoError(t, err)
		require.EqualValues(t, starts+1, count)
		require.NoError(t, n.Leave(ctx))
	}
}

func TestObjectsAreStoredWithTheUsersOptions(t *testing.T) {
	var transport countingTransport
	ctx, s := t.Context(), newStore(t, &transport)
	s.Prefix = rand.Text()
	s.PutOptions = minio.PutObjectOptions{PartSize: 5 << 20, UserMetadata: map[string]string{"Team": "a"}}
	data := bytes.Repeat([]byte("abc"), 2<<20) // two parts
	require.NoError(t, s.Put(ctx, "shop/large", bytes.NewReader(data), int64(len(data))))
	require.GreaterOrEqual(t, transport.requests.Load(), int64(4))
	info, err := s.Client.StatObject(ctx, bucket, s.Prefix+"/shop/large", minio.StatObjectOptions{})
	require.NoError(t, err)
	require.Equal(t, "a", info.UserMetadata["Team"])

	for _, other := range []string{"shop2/x", "shop/old/x"} {
		require.NoError(t, s.Put(ctx, other, bytes.NewReader(data[:1]), 1))
	}
	listed, err := s.List(ctx, "shop")
	require.NoError(t, err)
	require.Equal(t, []backup.Object{{Name: "shop/large", Size: int64(len(data))}}, listed)

	r, err := s.Get(ctx, "shop/large")
	require.NoError(t, err)
	got, err := io.ReadAll(r)
	require.NoError(t, err)
	require.NoError(t, r.Close())
	require.True(t, bytes.Equal(data, got))

	for range 2 {
		require.NoError(t, s.Delete(ctx, "shop/large"))
	}
	_, err = s.Get(ctx, "shop/large")
	require.Error(t, err)
}

func TestAStoreThatCannotBeReadDoesNotLookEmpty(t *testing.T) {
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := newStore(t, &countingTransport{}).List(cancelled, "shop")
	require.ErrorIs(t, err, context.Canceled)
	for why, s := range map[string]*s3backup.Store{
		"bucket does not exist": {Client: connect(t, "admin", &countingTransport{}), Bucket: "misspelt"},
		"access key":            {Client: connect(t, "unknown", &countingTransport{}), Bucket: bucket},
		"Client is not set":     {Bucket: bucket},
	} {
		_, err := s.List(t.Context(), "shop")
		require.ErrorContains(t, err, why)
	}
}

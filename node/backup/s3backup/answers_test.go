package s3backup_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/backup/s3backup"
)

const webPage = "<html><head><title>Sign in</title></head><body>Please sign in.</body></html>"

// storeAt returns a store whose requests go to handler.
func storeAt(t *testing.T, handler http.HandlerFunc) *s3backup.Store {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	client, err := minio.New(server.Listener.Addr().String(), &minio.Options{
		Creds: credentials.NewStaticV4("app", "app-secret", ""), Region: "us-east-1", Transport: server.Client().Transport,
	})
	require.NoError(t, err)
	return &s3backup.Store{Client: client, Bucket: bucket}
}

func TestAWebPageIsNotTakenForAnAnswerOfS3(t *testing.T) {
	modified := time.Now().UTC().Format(http.TimeFormat)
	for name, headers := range map[string]map[string]string{
		"generated": {"Content-Type": "text/html; charset=utf-8"},
		"static":    {"Content-Type": "text/html", "ETag": `"0123456789abcdef0123456789abcdef"`, "Last-Modified": modified},
	} {
		t.Run(name, func(t *testing.T) {
			s := storeAt(t, func(w http.ResponseWriter, _ *http.Request) {
				for key, value := range headers {
					w.Header().Set(key, value)
				}
				_, _ = io.WriteString(w, webPage)
			})
			_, err := s.List(t.Context(), "shop")
			require.ErrorContains(t, err, "not as S3 does")
			require.ErrorContains(t, s.Put(t.Context(), "shop/a", strings.NewReader("a"), 1), "not as S3 does")
			require.ErrorContains(t, s.PutIfAbsent(t.Context(), "shop/a", strings.NewReader("a"), 1), "not as S3 does")
			_, err = s.Get(t.Context(), "shop/a")
			require.Error(t, err)
		})
	}
}

func TestAWebPageDoesNotCutAListingShort(t *testing.T) {
	s := storeAt(t, func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		switch {
		case query.Get("continuation-token") != "":
			_, _ = io.WriteString(w, webPage)
		case query.Get("start-after") == "shop/0999":
			_, _ = io.WriteString(w, "<ListBucketResult><Contents><Key>shop/1000</Key></Contents></ListBucketResult>")
		default:
			_, _ = io.WriteString(w, "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>2</NextContinuationToken>")
			for i := range 1000 {
				_, _ = fmt.Fprintf(w, "<Contents><Key>shop/%04d</Key></Contents>", i)
			}
			_, _ = io.WriteString(w, "</ListBucketResult>")
		}
	})
	listed, err := s.List(t.Context(), "shop")
	require.NoError(t, err)
	require.Len(t, listed, 1001)
}

func TestAServerThatRejectsTheConditionStillTakesOtherUploads(t *testing.T) {
	for _, status := range []int{http.StatusNotImplemented, http.StatusBadRequest} {
		s := storeAt(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("ETag", `"1"`)
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			if r.Header.Get("If-None-Match") != "" {
				w.WriteHeader(status)
			}
		})
		require.ErrorIs(t, s.PutIfAbsent(t.Context(), "shop/a", strings.NewReader("a"), 1), errors.ErrUnsupported)
		require.NoError(t, s.Put(t.Context(), "shop/a", strings.NewReader("a"), 1))

		s.PutOptions.SetMatchETag("1")
		require.ErrorIs(t, s.PutIfAbsent(t.Context(), "shop/a", strings.NewReader("a"), 1), errors.ErrUnsupported)
		require.Empty(t, s.PutOptions.Header().Get("If-None-Match"), "the user's options are unchanged")
	}
}

func TestAConditionalUploadDoesNotReplaceAnObject(t *testing.T) {
	ctx, s := t.Context(), newStore(t, &countingTransport{})
	s.PutOptions.UserMetadata = map[string]string{"Team": "a"}
	require.NoError(t, s.PutIfAbsent(ctx, "shop/.a", strings.NewReader("first"), 5))
	require.ErrorIs(t, s.PutIfAbsent(ctx, "shop/.a", strings.NewReader("second"), 6), fs.ErrExist)
	info, err := s.Client.StatObject(ctx, bucket, s.Prefix[1:]+"shop/.a", minio.StatObjectOptions{})
	require.NoError(t, err)
	require.EqualValues(t, 5, info.Size)
	require.Equal(t, "a", info.UserMetadata["Team"])
	require.NoError(t, s.Put(ctx, "shop/.a", strings.NewReader("third"), 5))
}

package certmagicclatter_test

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddyserver/certmagic"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/certmagicclatter"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node/nodetest"
)

// withStorages runs a test with a storage on each of three nodes.
func withStorages(t *testing.T, test func(t *testing.T, c *nodetest.Cluster, s [3]*certmagicclatter.Storage)) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		var s [3]*certmagicclatter.Storage
		for i := range s {
			s[i] = certmagicclatter.New(c.Node(i), "certmagic")
		}
		test(t, c, s)
	})
}

func TestItAnswersLikeCertMagicsFileStorage(t *testing.T) {
	withStorages(t, func(t *testing.T, _ *nodetest.Cluster, s [3]*certmagicclatter.Storage) {
		ctx, files := t.Context(), &certmagic.FileStorage{Path: t.TempDir()}
		compare := func() {
			for _, key := range []string{"", "a", "a/", "a/b", "a/b/c", "a/b/d", "a/b.x", "ab", "empty", "missing", "a/missing"} {
				require.Equal(t, files.Exists(ctx, key), s[1].Exists(ctx, key), key)
				want, missing := files.Stat(ctx, key)
				got, err := s[2].Stat(ctx, key)
				if missing != nil {
					require.ErrorIs(t, err, fs.ErrNotExist, key)
					_, err = s[1].Load(ctx, key)
					require.ErrorIs(t, err, fs.ErrNotExist, key)
					_, err = s[1].List(ctx, key, false)
					require.ErrorIs(t, err, fs.ErrNotExist, key)
					continue
				}
				require.NoError(t, err, key)
				require.Equal(t, want.IsTerminal, got.IsTerminal, key)
				if want.IsTerminal {
					require.Equal(t, want.Size, got.Size, key)
					require.WithinDuration(t, time.Now(), got.Modified, time.Minute, key)
					wantValue, err := files.Load(ctx, key)
					require.NoError(t, err)
					value, err := s[1].Load(ctx, key)
					require.NoError(t, err)
					require.Equal(t, string(wantValue), string(value), key)
				}
				for _, recursive := range []bool{false, true} {
					wantKeys, err := files.List(ctx, key, recursive)
					require.NoError(t, err)
					slices.Sort(wantKeys)
					keys, err := s[2].List(ctx, key, recursive)
					require.NoError(t, err)
					require.Equal(t, wantKeys, keys, "%q, recursive: %v", key, recursive)
				}
			}
		}
		for key, value := range map[string]string{"a/b/c": "1", "a/b/d/e": "22", "a/b.x": "333", "ab/c": "4", "empty": "", "/a//z": "5"} {
			require.NoError(t, files.Store(ctx, key, []byte(value)))
			require.NoError(t, s[0].Store(ctx, key, []byte(value)))
		}
		compare()
		for _, key := range []string{"missing", "a/b/c", "a/b", "a"} {
			require.NoError(t, files.Delete(ctx, key))
			require.NoError(t, s[0].Delete(ctx, key))
			compare()
		}
	})
}

func TestDeleteRemovesALargeDirectoryAndNothingOutsideTheStorage(t *testing.T) {
	withStorages(t, func(t *testing.T, c *nodetest.Cluster, s [3]*certmagicclatter.Storage) {
		ctx := t.Context()
		_, err := c.Node(0).KV("").Put(ctx, "certmagical", nil)
		require.NoError(t, err)
		for i := range kv.MaxOps + 10 {
			require.NoError(t, s[0].Store(ctx, fmt.Sprint("dir/", i), nil))
		}
		require.NoError(t, s[1].Delete(ctx, ".."))
		require.False(t, s[2].Exists(ctx, "dir"))
		_, err = c.Node(0).KV("").Get(ctx, "certmagical")
		require.NoError(t, err)
	})
}

// CertMagic orders a new certificate when it is told that the old one does not exist.
func TestAFailureIsNeverReportedAsAMissingKey(t *testing.T) {
	withStorages(t, func(t *testing.T, c *nodetest.Cluster, s [3]*certmagicclatter.Storage) {
		require.ErrorIs(t, s[0].Store(t.Context(), "large", make([]byte, kv.MaxValue)), consensus.ErrInvalid)
		require.ErrorIs(t, s[0].Store(t.Context(), "/", nil), fs.ErrInvalid)
		c.Isolate(0)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, loadErr := s[0].Load(ctx, "k")
		_, statErr := s[0].Stat(ctx, "k")
		_, listErr := s[0].List(ctx, "k", false)
		for _, err := range []error{loadErr, statErr, listErr, s[0].Delete(ctx, "k")} {
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.NotErrorIs(t, err, fs.ErrNotExist)
		}
	})
}

func requireTry(t *testing.T, s *certmagicclatter.Storage, name string, want bool) {
	t.Helper()
	got, err := s.TryLock(t.Context(), name)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestALockLastsUntilUnlockOrACrash(t *testing.T) {
	withStorages(t, func(t *testing.T, c *nodetest.Cluster, s [3]*certmagicclatter.Storage) {
		name := "issue_cert_" + strings.Repeat("a.", 126) + "b" // the longest domain name
		ctx, cancel := context.WithCancel(t.Context())
		require.NoError(t, s[0].Lock(ctx, name))
		cancel()
		time.Sleep(time.Minute)
		for _, other := range s {
			requireTry(t, other, name, false)
			require.ErrorIs(t, other.Lock(ctx, name), context.Canceled)
		}
		require.Error(t, s[1].Unlock(t.Context(), name))
		require.NoError(t, s[0].Unlock(t.Context(), name))
		requireTry(t, s[1], name, true)
		c.Crash(1)
		require.NoError(t, s[2].Lock(t.Context(), name))
	})
}

func TestALostLockIsTakenAgainAndNeverReleasesAnother(t *testing.T) {
	withStorages(t, func(t *testing.T, c *nodetest.Cluster, s [3]*certmagicclatter.Storage) {
		ctx := t.Context()
		require.NoError(t, s[0].Lock(ctx, "a"))
		require.NoError(t, s[0].Lock(ctx, "b"))
		c.Isolate(0)
		time.Sleep(time.Minute)
		c.Heal()
		time.Sleep(30 * time.Second)

		requireTry(t, s[0], "a", false) // its first caller has yet to unlock
		requireTry(t, s[1], "a", true)
		require.NoError(t, s[0].Unlock(ctx, "a"))
		requireTry(t, s[2], "a", false)

		require.NoError(t, s[0].RenewLockLease(ctx, "b", time.Minute))
		requireTry(t, s[1], "b", false)
		require.NoError(t, s[0].Unlock(ctx, "b"))
		requireTry(t, s[1], "b", true)
	})
}

func TestUnlockOnACutOffNodeReturnsAndFreesTheLockLater(t *testing.T) {
	withStorages(t, func(t *testing.T, c *nodetest.Cluster, s [3]*certmagicclatter.Storage) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, s[0].Lock(ctx, "issue"))
		c.Isolate(0)
		began := time.Now()
		require.Error(t, s[0].Unlock(ctx, "issue"))
		require.Less(t, time.Since(began), 2*time.Second)
		c.Heal()
		require.NoError(t, s[1].Lock(ctx, "issue"))
	})
}

package nodetest_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestOnlyTheReplicaProbeFailsWhenAReplicaHasStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 1)
		probe := func(path string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			c.Node(0).Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
			return w
		}
		require.Equal(t, http.StatusOK, probe("/livez/replica").Code)
		c.Disk(0).Fault(func(vfs.Op) error { return syscall.EIO })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.Node(0).KV("").Put(ctx, "k", nil)
		require.Error(t, err)
		require.Equal(t, http.StatusOK, probe("/livez").Code)
		answer := probe("/livez/replica")
		require.Equal(t, http.StatusServiceUnavailable, answer.Code)
		require.Contains(t, answer.Body.String(), syscall.EIO.Error())
	})
}

func TestAStandbyIsReportedAsMissingUntilItsShortageEnds(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newHandshake(t)
		h.Disk(h.spare).Fault(func(vfs.Op) error { return syscall.EMFILE })
		missing := func() []string { return status(t, h.Node(h.leader)).MissingStandbys }
		time.Sleep(20 * time.Second)
		require.Empty(t, missing(), "a newcomer has some time")
		until(t, time.Minute, "the standby is missed", func() bool { return slices.Equal(missing(), []string{h.Node(h.spare).Name()}) })
		require.Contains(t, status(t, h.Node(h.spare)).StorageBlocked, syscall.EMFILE.Error())
		h.Disk(h.spare).Fault(nil)
		h.awaitMembers(t)
		require.Empty(t, missing())
	})
}

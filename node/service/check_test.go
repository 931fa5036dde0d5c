package service_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

func reason(t *testing.T, c *service.Catalog) string {
	t.Helper()
	in := lookup(t, c, service.Unhealthy())[0]
	require.Equal(t, in.Reason == "", in.Healthy)
	return in.Reason
}

func TestAVerdictChangesAfterFallOrRiseResultsInARow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const results, verdicts = "+-+-+--+-++-+++-", "++++++--------++"
		c, i := open(t, nodetest.Single(t)), 0
		register(t, c, "a:1", service.Check{Every: time.Second, Rise: 3, Probe: func(context.Context) error {
			if i++; results[(i-1)%len(results)] == '-' {
				return errors.New("down")
			}
			return nil
		}})
		time.Sleep(500 * time.Millisecond)
		got := ""
		for range results {
			got += map[string]string{"": "+", "down": "-"}[reason(t, c)]
			time.Sleep(time.Second)
		}
		require.Equal(t, verdicts, got)
	})
}

func TestAChangingReasonIsWrittenEveryThirtySeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		c, i := open(t, n), 0
		register(t, c, "a:1", service.Check{Probe: func(context.Context) error { i++; return fmt.Errorf("%d %s", i, strings.Repeat(`"é`, 3000)) }})
		before := nextRevision(t, n)
		time.Sleep(100 * time.Second)
		require.Equal(t, before+3+1, nextRevision(t, n))
		require.True(t, strings.HasSuffix(reason(t, c), "..."))
	})
}

func TestAProbeThatPanicsOrHangsHasFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := open(t, nodetest.Single(t))
		for want, probe := range map[string]func(context.Context) error{
			"the probe panicked: boom":      func(context.Context) error { panic("boom") },
			"the probe ended its goroutine": func(context.Context) error { runtime.Goexit(); return nil },
			"the probe failed":              func(context.Context) error { return errors.New("") },
		} {
			r := register(t, c, "a:1", service.Check{Probe: probe})
			require.Equal(t, want, reason(t, c))
			require.NoError(t, r.Close(t.Context()))
		}

		var started atomic.Int32
		release := make(chan struct{})
		register(t, c, "a:1", service.Check{Probe: func(context.Context) error { started.Add(1); <-release; return nil }})
		require.Equal(t, "the probe timed out after 1s", reason(t, c))
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, started.Load())
		close(release)
		time.Sleep(3 * time.Second)
		require.Empty(t, reason(t, c))
	})
}

func TestATTLCheckFollowsItsBeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := open(t, nodetest.Single(t))
		check, beat := service.TTL(10 * time.Second)
		register(t, c, "a:1", check)
		after := func(d time.Duration) string { time.Sleep(d); return reason(t, c) }
		require.Equal(t, "no heartbeat yet", after(0))
		beat(nil)
		require.Empty(t, after(20*time.Millisecond))
		require.Empty(t, after(9*time.Second))
		require.Equal(t, "no heartbeat for 10s", after(2*time.Second))
		beat(nil)
		require.Empty(t, after(20*time.Millisecond))
		beat(errors.New("disk full"))
		require.Equal(t, "disk full", after(20*time.Millisecond))
	})
}

func TestHTTPAndTCPChecks(t *testing.T) {
	ctx := t.Context()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/moved" {
			http.Redirect(w, r, "/", http.StatusFound)
		}
	}))
	defer s.Close()
	addr := s.Listener.Addr().String()
	require.NoError(t, service.TCP(addr).Probe(ctx))
	require.NoError(t, service.HTTP(s.URL).Probe(ctx))
	require.EqualError(t, service.HTTP("http://user:secret@"+addr+"/moved?token=secret").Probe(ctx), "GET "+s.URL+"/moved: status 302")

	dead := refusingAddr(t)
	require.ErrorContains(t, service.TCP(dead).Probe(ctx), "refused")
	err := service.HTTP("http://" + dead + "/?token=secret").Probe(ctx)
	require.ErrorContains(t, err, "refused")
	require.NotContains(t, err.Error(), "secret")
}

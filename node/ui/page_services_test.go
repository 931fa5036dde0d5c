package ui

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

func TestServicesArePagedAndHideWhatTheApplicationWrote(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), nodetest.New(t, 3)
		register := func(i int, instances ...service.Instance) (last *service.Registration) {
			catalog := service.Open(c.Node(i), service.Config{Logger: slog.New(slog.DiscardHandler)})
			for _, in := range instances {
				var err error
				last, err = catalog.Register(ctx, in)
				require.NoError(t, err)
			}
			return last
		}
		var instances []service.Instance
		for i := range pageSize + 1 {
			instances = append(instances, service.Instance{Name: fmt.Sprint("s", 100+i), Addr: "a:1"},
				service.Instance{Name: "orders", Addr: fmt.Sprint("a:", 100+i), Tags: []string{"v2"}, Meta: map[string]string{"token": "secret"}})
		}
		require.NoError(t, register(0, instances...).Drain(ctx, "secret"))
		register(1, service.Instance{Name: "orders", Addr: "b:1"})
		time.Sleep(10 * time.Second)
		c.Crash(1, 2) // the pages need no quorum
		time.Sleep(10 * time.Second)

		guest := newClient(t, c.Node(0), Config{})
		services := read[list[serviceRow]](guest, "services")
		require.Equal(t, serviceRow{Name: "orders", Healthy: pageSize, Unhealthy: 2, Nodes: 2, Tags: []string{"v2"}}, services.Rows[0])
		require.Len(t, read[list[serviceRow]](guest, "services?after="+services.Next).Rows, 2)
		require.Len(t, read[list[serviceRow]](guest, "services?prefix=S10").Rows, 10)

		page := read[serviceView](guest, "service?name=orders")
		require.Len(t, page.Rows, pageSize)
		rest := read[serviceView](guest, "service?name=orders&after="+page.Next)
		require.Equal(t, rest, read[serviceView](guest, "service?name=orders&health=unhealthy"))
		require.True(t, rest.Rows[0].Draining)
		require.Equal(t, "its node has failed", rest.Rows[1].Reason)
		require.NotContains(t, guest.get("service?name=orders&health=unhealthy").Body.String(), "secret")
		require.Empty(t, read[serviceView](guest, "service?name=a/b").Rows)

		shown := read[serviceView](newClient(t, c.Node(0), Config{Authorize: AllowAll}), "service?name=orders&health=unhealthy").Rows[0]
		require.Equal(t, "draining: secret", shown.Reason)
		require.Equal(t, "secret", shown.Meta["token"])
	})
}

package browser

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
)

func services(t *testing.T, b *tab, nodes []*node.Node) {
	b.open("services")
	b.see(".empty", "No service is registered.")
	check, beat := service.TTL(time.Hour)
	check.Timeout = patience
	beat(nil)
	var last *service.Registration
	for i, n := range nodes {
		catalog := service.Open(n, service.Config{TTL: 10 * time.Minute, Logger: quiet})
		t.Cleanup(func() { _ = catalog.Close() }) // it may time out on a busy machine
		_, err := catalog.Register(t.Context(), service.Instance{Name: "mail", Addr: ":25"})
		require.NoError(t, err)
		last, err = catalog.Register(t.Context(),
			service.Instance{Name: "orders", Addr: ":8080", Weight: i + 1, Tags: []string{"v2", "<img>"}, Meta: map[string]string{"build": hostile}},
			[][]service.Check{nil, {check}, nil}[i]...)
		require.NoError(t, err)
	}
	b.see("tbody tr", "ordershealthy")
	beat(errors.New(hostile))
	require.NoError(t, last.Drain(t.Context(), "deploy"))
	b.see("tbody tr", "ordersdegraded")
	b.inspected("services")

	b.click("td a", "orders")
	b.see("h1", "orders")
	b.see("tbody tr", "n1unhealthy "+hostile)
	b.see("tbody tr", "n2draining deploy")
	b.see("tbody tr", "build="+hostile)
	b.inspected("service")
	b.click(".tabs a", "Unhealthy")
	b.gone("tbody tr", "n0")
	beat(nil)
	b.gone("tbody tr", "n1")
}

package main

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/service"
)

func TestServicesShowsInstancesAndWhyTheyAreUnhealthy(t *testing.T) {
	t.Parallel()
	c := shared(t)
	catalog := service.Open(c.node(t), service.Config{TTL: time.Minute, Logger: slog.New(slog.DiscardHandler)})
	defer func() { require.NoError(t, catalog.Close()) }()
	_, err := catalog.Register(t.Context(), service.Instance{Name: "orders", Addr: "10.0.0.1:80"},
		service.Check{Timeout: time.Minute, Probe: func(context.Context) error { return errors.New("disk \x1b[2Jfull") }})
	require.NoError(t, err)

	require.Regexp(t, `orders +10\.0\.0\.1:80 .*disk \\x1b\[2Jfull`, c.ok(t, "services"))
	var instances []service.Instance
	c.json(t, &instances, "services", "Orders")
	require.Len(t, instances, 1)
	require.Contains(t, c.fails(t, exitNotFound, "services", "order"), `there is no service "order"`)
	require.Contains(t, c.fails(t, exitUsage, "services", "a/b"), "service name")
}

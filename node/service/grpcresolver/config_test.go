package grpcresolver_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestTheClientsServiceConfigApplies(t *testing.T) {
	c := open(t, nodetest.Single(t))
	a, b := start(t, c, "v1"), start(t, c, "v1")
	call := dial(t, c, "clatter:///orders", grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy": "pick_first"}`))
	for range 50 {
		require.NoError(t, call())
	}
	require.Zero(t, min(a.calls.Load(), b.calls.Load()))

	var applied grpc.MethodConfig //nolint:staticcheck // GetMethodConfig returns it
	call = dial(t, c, "clatter:///orders",
		grpc.WithDefaultServiceConfig(`{"methodConfig": [{"name": [{}], "timeout": "50s", "retryPolicy": {"maxAttempts": 3,
			"initialBackoff": "1s", "maxBackoff": "1s", "backoffMultiplier": 2, "retryableStatusCodes": ["UNAVAILABLE"]}}]}`),
		grpc.WithUnaryInterceptor(func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			defer func() { applied = cc.GetMethodConfig(method) }()
			return next(ctx, method, req, reply, cc, opts...)
		}))
	require.Eventually(t, func() bool { return call() == nil && min(a.calls.Load(), b.calls.Load()) > 50 }, time.Minute, time.Millisecond, "round_robin stays")
	require.Equal(t, new(50*time.Second), applied.Timeout)
	require.Equal(t, 3, applied.RetryPolicy.MaxAttempts)
}

func TestTheResolverExplainsErrorsAndRecovers(t *testing.T) {
	var granted atomic.Bool
	cluster := nodetest.New(t, 2, nodetest.Configure(func(_ int, cfg *node.Config) {
		cfg.Authorize = node.AuthorizeFunc(func(a node.Access) error {
			if a.Node == "n1" && a.Kind == node.KindService && !granted.Load() {
				return errors.New("not yet")
			}
			return nil
		})
	}))
	s, call := start(t, open(t, cluster.Node(0)), "v1"), dial(t, open(t, cluster.Node(1)), "clatter:///orders")
	await := func(text string) {
		t.Helper()
		require.Eventually(t, func() bool { return strings.Contains(fmt.Sprint(call()), text) }, time.Minute, 5*time.Millisecond, text)
	}
	await("not yet")
	granted.Store(true)
	await("<nil>")
	require.NoError(t, s.reg.Drain(t.Context(), "deploy"))
	await("clatter:///orders has no healthy instance")
	require.NoError(t, s.reg.Undrain(t.Context()))
	await("<nil>")
}

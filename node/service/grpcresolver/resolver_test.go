package grpcresolver_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/service/grpcresolver"
)

func open(t *testing.T, n *node.Node) *service.Catalog {
	c := service.Open(n, service.Config{TTL: time.Minute})
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

type server struct {
	*grpc.Server
	reg   *service.Registration
	calls atomic.Int64
}

func start(t *testing.T, c *service.Catalog, tag string) *server {
	s := &server{}
	s.Server = grpc.NewServer(grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		s.calls.Add(1)
		return next(ctx, req)
	}))
	healthpb.RegisterHealthServer(s, health.NewServer())
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = s.Serve(ln) }() // it ends with Stop
	t.Cleanup(s.Stop)
	s.reg, err = c.Register(t.Context(), service.Instance{Name: "orders", Addr: ln.Addr().String(), Tags: []string{tag}})
	require.NoError(t, err)
	return s
}

func dial(t *testing.T, c *service.Catalog, target string, opts ...grpc.DialOption) (call func() error) {
	conn, err := grpc.NewClient(target, append(opts, grpc.WithResolvers(grpcresolver.New(c)), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, conn.Close()) })
	return func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{})
		return err
	}
}

func TestARollingRestartLosesNoCall(t *testing.T) {
	cluster := nodetest.New(t, 3)
	var catalogs []*service.Catalog
	var servers []*server
	for i := range 3 {
		catalogs = append(catalogs, open(t, cluster.Node(i)))
		servers = append(servers, start(t, catalogs[i], "v2"))
	}
	untagged := start(t, catalogs[0], "v1")
	call := dial(t, catalogs[0], "clatter:///orders?tag=v2")

	var callers sync.WaitGroup
	var stop atomic.Bool
	defer func() { stop.Store(true); callers.Wait() }()
	for range 4 {
		callers.Go(func() {
			for !stop.Load() {
				if err := call(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for i, s := range servers {
		require.Eventually(t, func() bool { return s.calls.Load() > 20 }, time.Minute, time.Millisecond)
		require.NoError(t, s.reg.Drain(t.Context(), "deploy"))
		other := servers[(i+1)%3]
		require.Eventually(t, func() bool { // another server gets 100 calls while this one gets none
			own, others := s.calls.Load(), other.calls.Load()
			for other.calls.Load() < others+100 && !t.Failed() {
				time.Sleep(time.Millisecond)
			}
			return s.calls.Load() == own
		}, time.Minute, time.Millisecond)
		s.GracefulStop()
		require.NoError(t, s.reg.Close(t.Context()))
		servers[i] = start(t, catalogs[i], "v2")
		require.Eventually(t, func() bool { return servers[i].calls.Load() > 20 }, time.Minute, time.Millisecond)
	}
	require.Zero(t, untagged.calls.Load())
}

func TestAMistypedTargetSaysWhatIsWrong(t *testing.T) {
	c := open(t, nodetest.Single(t))
	for target, want := range map[string]string{
		"clatter://orders":          "three slashes",
		"clatter:///orders?tags=v2": "?tag=value",
		"clatter:///orders:80":      "service name",
		"clatter:///orders":         "no children to pick from",
	} {
		require.ErrorContains(t, dial(t, c, target)(), want, target)
	}
}

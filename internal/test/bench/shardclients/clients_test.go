// Package shardclients_test sends the requests of real WebSocket and gRPC clients through a shard group.
// It is in this module because the module has those dependencies already.
package shardclients_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// forEachRoute runs a test against the owner of a shard, and against a node that forwards to it.
// move returns when the other node runs the shard.
func forEachRoute(t *testing.T, next http.Handler, test func(t *testing.T, ctx context.Context, addr string, move func())) {
	for target, route := range []string{"owner", "forwarded"} {
		t.Run(route, func(t *testing.T) {
			t.Parallel()
			c := nodetest.New(t, 2, nodetest.Configure(func(_ int, c *node.Config) { c.SessionTTL = time.Minute }))
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var groups [2]*shard.Group
			var addrs [2]string
			for i := range groups {
				s := httptest.NewUnstartedServer(nil)
				addrs[i] = s.Listener.Addr().String()
				g, err := shard.Open(c.Node(i), "g", shard.Config{Count: 1, Addr: addrs[i]})
				must(t, err)
				groups[i], s.Config.Protocols = g, new(http.Protocols)
				s.Config.Protocols.SetHTTP1(true)
				s.Config.Protocols.SetUnencryptedHTTP2(true)
				s.Config.Handler = g.Handler(func(*http.Request) string { return "key" }, next)
				s.Start()
				t.Cleanup(s.Close)
			}
			run := func(i int) {
				started, result := make(chan bool, 10), make(chan error)
				go func() {
					result <- groups[i].Run(t.Context(), func(ctx context.Context, _ *shard.Shard) error {
						started <- true
						<-ctx.Done()
						return nil
					})
				}()
				t.Cleanup(func() { must(t, <-result) })
				select {
				case <-started:
				case <-ctx.Done():
					t.Fatalf("n%d does not get the shard", i)
				}
			}
			run(0)
			test(t, ctx, addrs[target], func() {
				must(t, groups[0].Drain(ctx, "n0"))
				run(1)
			})
		})
	}
}

func TestAWebSocketEchoesAndGetsItsCloseFrameAtAMove(t *testing.T) {
	echo := func(w http.ResponseWriter, r *http.Request) {
		conn, err := new(websocket.Upgrader).Upgrade(w, r, nil)
		if err != nil {
			return
		}
		defer context.AfterFunc(r.Context(), func() {
			_ = conn.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseGoingAway, ""), time.Time{})
		})()
		for kind, data, err := conn.ReadMessage(); err == nil && conn.WriteMessage(kind, data) == nil; {
			kind, data, err = conn.ReadMessage()
		}
		_ = conn.Close()
	}
	forEachRoute(t, http.HandlerFunc(echo), func(t *testing.T, ctx context.Context, addr string, move func()) {
		conn, _, err := new(websocket.Dialer).DialContext(ctx, "ws://"+addr, nil)
		must(t, err)
		defer func() { _ = conn.Close() }()
		must(t, conn.WriteMessage(websocket.BinaryMessage, make([]byte, 1<<20)))
		if _, data, err := conn.ReadMessage(); len(data) != 1<<20 {
			t.Fatalf("got %d bytes and %v", len(data), err)
		}
		move() // the client is idle, and does not answer the close frame
		if _, _, err := conn.ReadMessage(); !websocket.IsCloseError(err, websocket.CloseGoingAway) {
			t.Fatalf("got %v", err)
		}
	})
}

func TestGRPCCallsAndStreamsWorkAndFailAtAMove(t *testing.T) {
	server := grpc.NewServer()
	healthpb.RegisterHealthServer(server, health.NewServer())
	reflection.Register(server)
	forEachRoute(t, server, func(t *testing.T, ctx context.Context, addr string, move func()) {
		conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
		must(t, err)
		defer func() { _ = conn.Close() }()
		client := healthpb.NewHealthClient(conn)
		if _, err := client.Check(ctx, &healthpb.HealthCheckRequest{Service: "other"}); status.Code(err) != codes.NotFound {
			t.Fatalf("got %v for an unknown service", err)
		}
		both, err := reflectionpb.NewServerReflectionClient(conn).ServerReflectionInfo(ctx)
		must(t, err)
		for range 10 {
			must(t, both.Send(&reflectionpb.ServerReflectionRequest{MessageRequest: &reflectionpb.ServerReflectionRequest_ListServices{}}))
			_, err = both.Recv()
			must(t, err)
		}
		must(t, both.CloseSend())
		if _, err := both.Recv(); !errors.Is(err, io.EOF) {
			t.Fatalf("got %v at the end of a stream", err)
		}
		watch, err := client.Watch(ctx, &healthpb.HealthCheckRequest{})
		must(t, err)
		_, err = watch.Recv()
		must(t, err)
		move()
		if _, err := watch.Recv(); err == nil || errors.Is(err, io.EOF) || ctx.Err() != nil {
			t.Fatalf("got %v from an interrupted stream", err)
		}
		_, err = client.Check(ctx, &healthpb.HealthCheckRequest{})
		must(t, err)
	})
}

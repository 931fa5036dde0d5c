package grpcresolver_test

import (
	"context"
	"fmt"
	"log"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/service/grpcresolver"
)

// A gRPC server registers itself, and a client on any node calls it by name.
func Example() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	server := grpc.NewServer()
	healthpb.RegisterHealthServer(server, health.NewServer())
	go func() { _ = server.Serve(listener) }() // it ends with Stop
	defer server.Stop()

	err = node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		catalog := service.Open(n, service.Config{})
		defer func() { _ = catalog.Close() }()
		if _, err := catalog.Register(ctx, service.Instance{Name: "orders", Addr: listener.Addr().String()}); err != nil {
			return err
		}

		conn, err := grpc.NewClient("clatter:///orders",
			grpc.WithResolvers(grpcresolver.New(catalog)),
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithNoProxy())
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		reply, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}, grpc.WaitForReady(true))
		if err != nil {
			return err
		}
		fmt.Println(reply.GetStatus())
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: SERVING
}

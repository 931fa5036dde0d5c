package main

import (
	"context"
	"errors"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
)

func serveAPI(n *node.Node, address string) error {
	h, err := api.New(n, api.Config{})
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	go func() { _ = h.Serve(l, nil) }() // it ends with the node, and a failure fails the calls
	return nil
}

// remoteMember is a member that callers reach over gRPC. Each client has a connection of its own.
type remoteMember func(context.Context) (client, error)

func (m remoteMember) client(ctx context.Context) (client, error) { return m(ctx) }
func (remoteMember) leads(context.Context) (bool, error)          { return false, errors.ErrUnsupported }

func dialClatter(_ context.Context, l layout) (member, error) {
	return remoteMember(func(ctx context.Context) (client, error) { return newAPIClient(ctx, l.Clients[l.Number]) }), nil
}

func newAPIClient(ctx context.Context, address string) (client, error) {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	var s pb.Session
	err = conn.Invoke(ctx, api.Path+"OpenSession", &pb.OpenSessionRequest{TtlMs: 60_000}, &s)
	return apiClient{conn, s.Session}, err
}

type apiClient struct {
	conn    *grpc.ClientConn
	session string // each lock renews it
}

func (c apiClient) put(ctx context.Context, key string, value []byte) error {
	return c.conn.Invoke(ctx, api.Path+"Put", &pb.PutRequest{Key: key, Value: value}, new(pb.WriteResponse))
}

func (c apiClient) get(ctx context.Context, key string) ([]byte, error) {
	var e pb.Entry
	err := c.conn.Invoke(ctx, api.Path+"Get", &pb.GetRequest{Key: key}, &e)
	return e.Value, err
}

func (c apiClient) lock(ctx context.Context, name string) (func(context.Context) error, error) {
	var h pb.Hold
	return func(ctx context.Context) error {
		return c.conn.Invoke(ctx, api.Path+"Unlock", &pb.HoldRequest{Hold: h.Hold}, new(pb.Empty))
	}, c.conn.Invoke(ctx, api.Path+"Lock", &pb.LockRequest{Session: c.session, Name: name}, &h)
}

package main

import (
	"context"
	"errors"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/clatter-go/clatter/node/api"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
)

// dialer is a cluster that also serves gRPC.
type dialer interface {
	// dial returns a client of member n%3, with a connection and a session of its own.
	dial(ctx context.Context, n int) (client, error)
}

// dialed is a cluster whose clients use gRPC.
type dialed struct {
	cluster
	dialer
}

func (d dialed) client(ctx context.Context, n int) (client, error) { return d.dial(ctx, n) }

// overGRPC runs a measurement with grpc-go clients on loopback, without TLS.
func overGRPC(m measurement) measurement {
	return func(ctx context.Context, b *bench) error {
		if err := b.open(ctx, false); err != nil {
			return err
		}
		d, ok := b.cluster.(dialer)
		if !ok {
			return errors.New("the system does not serve gRPC")
		}
		b.cluster, b.clients = dialed{b.cluster, d}, nil
		return m(ctx, b)
	}
}

func (c *clatterCluster) dial(ctx context.Context, n int) (client, error) {
	for len(c.apis) < members {
		h, err := api.New(c.nodes[len(c.apis)], api.Config{})
		if err != nil {
			return nil, err
		}
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		go func() { _ = h.Serve(l, nil) }() // it ends with the node, and a failure fails the calls
		c.apis = append(c.apis, l.Addr().String())
	}
	conn, err := grpc.NewClient(c.apis[n%members], grpc.WithTransportCredentials(insecure.NewCredentials()))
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

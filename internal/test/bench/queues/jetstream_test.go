package peers

import (
	"context"
	"fmt"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"
)

const (
	syncAlways, syncDefault = true, false

	stream = "tasks" // and its one subject
)

// jetStreamQueue is a connection to each of the servers.
type jetStreamQueue []jetstream.JetStream

func jetStreamWith(always bool) starter {
	return func(b *testing.B, work func()) queue {
		var q jetStreamQueue
		servers := startNATS(b, always)
		for _, s := range servers {
			q = append(q, connect(b, s))
		}
		await(b, func(ctx context.Context) error {
			_, err := q[0].CreateStream(ctx, jetstream.StreamConfig{
				Name: stream, Retention: jetstream.WorkQueuePolicy, Storage: jetstream.FileStorage, Replicas: replicas,
			})
			return err
		})
		for _, s := range servers {
			consume(b, connect(b, s), work)
		}
		return q
	}
}

func (q jetStreamQueue) submit(ctx context.Context, caller, n int) (err error) {
	js := q[caller%len(q)]
	if n == 1 {
		_, err = js.Publish(ctx, stream, payload)
		return err
	}
	acks := make([]jetstream.PubAckFuture, n)
	for i := range acks {
		if acks[i], err = js.PublishAsync(stream, payload); err != nil {
			return err
		}
	}
	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (q jetStreamQueue) finished(ctx context.Context) (bool, error) {
	s, err := q[0].Stream(ctx, stream)
	return err == nil && s.CachedInfo().State.Msgs == 0, err
}

// consume runs one server's share of the handlers. They pull 500 tasks at a time, the client's
// default, and do not wait for their acks, as those of clatter do not.
func consume(b *testing.B, js jetstream.JetStream, work func()) {
	var consumer jetstream.Consumer
	await(b, func(ctx context.Context) (err error) {
		consumer, err = js.CreateOrUpdateConsumer(ctx, stream, jetstream.ConsumerConfig{
			Durable: "handlers", AckPolicy: jetstream.AckExplicitPolicy, AckWait: time.Minute,
			MaxAckPending: -1, // the default of 1000 is less than three pulls
		})
		return err
	})
	msgs := make(chan jetstream.Msg, jetstream.DefaultMaxMessages) // when it is full, pulls wait
	pulls, err := consumer.Consume(func(m jetstream.Msg) { msgs <- m })
	require.NoError(b, err)
	var crew sync.WaitGroup
	for range *handlers / replicas {
		crew.Go(func() {
			for m := range msgs {
				work()
				_ = m.Ack() // a task whose ack is lost runs twice, which fails the row
			}
		})
	}
	closed := pulls.Closed()
	b.Cleanup(func() { pulls.Stop(); <-closed; close(msgs); crew.Wait() })
}

func connect(b *testing.B, s *server.Server) jetstream.JetStream {
	conn, err := nats.Connect(s.ClientURL())
	require.NoError(b, err)
	b.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	require.NoError(b, err)
	return js
}

// startNATS starts a cluster in this process, where clatter's is, too.
func startNATS(b *testing.B, always bool) (servers []*server.Server) {
	free := ports(b, 2*replicas)
	var routes []*url.URL
	for _, port := range free[:replicas] {
		routes = append(routes, &url.URL{Scheme: "nats", Host: fmt.Sprint(host, ":", port)})
	}
	for i := range replicas {
		s, err := server.NewServer(&server.Options{
			ServerName: fmt.Sprint("n", i), Host: host, Port: free[replicas+i], NoLog: true, NoSigs: true,
			Cluster: server.ClusterOpts{Name: "peers", Host: host, Port: free[i]}, Routes: routes,
			JetStream: true, StoreDir: b.TempDir(), SyncAlways: always,
		})
		require.NoError(b, err)
		s.Start()
		b.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
		require.True(b, s.ReadyForConnections(patience))
		servers = append(servers, s)
	}
	return servers
}

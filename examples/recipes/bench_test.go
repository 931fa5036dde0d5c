package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node"
)

// BenchmarkLockUnlock is one client on a lock of its own: a step is a lock and an unlock.
func BenchmarkLockUnlock(b *testing.B) { locks(b, 1) }

// BenchmarkHandOver passes one lock around 32 clients: a step is one hand-over.
func BenchmarkHandOver(b *testing.B) { locks(b, 32) }

// BenchmarkElection passes one leadership around 32 candidates: a step is one term of office.
func BenchmarkElection(b *testing.B) {
	b.Run("recipe", func(b *testing.B) {
		nodes, sessions := voters(b)
		share(b, 32, func(i int) error {
			l, err := NewElection(nodes[i%3], "throne").Campaign(b.Context(), sessions[i%3], nodes[i%3].Name())
			if err != nil {
				return err
			}
			return l.Unlock(b.Context())
		})
	})
	b.Run("ready", func(b *testing.B) {
		nodes, sessions := voters(b)
		share(b, 32, func(i int) error {
			l, err := nodes[i%3].Election("throne").Campaign(b.Context(), []byte(nodes[i%3].Name()), election.WithSession(sessions[i%3]))
			if err != nil {
				return err
			}
			return l.Resign(b.Context())
		})
	})
}

// locks measures the recipe and the lock that is ready made, with clients on three voters.
func locks(b *testing.B, clients int) {
	b.Run("recipe", func(b *testing.B) {
		nodes, sessions := voters(b)
		share(b, clients, func(i int) error {
			h, err := NewLock(nodes[i%3], "door").Lock(b.Context(), sessions[i%3])
			if err != nil {
				return err
			}
			return h.Unlock(b.Context())
		})
	})
	b.Run("ready", func(b *testing.B) {
		nodes, sessions := voters(b)
		share(b, clients, func(i int) error {
			h, err := nodes[i%3].Mutex("door").Lock(b.Context(), lock.WithSession(sessions[i%3]))
			if err != nil {
				return err
			}
			return h.Unlock(b.Context())
		})
	})
}

// share lets clients do b.N steps together.
func share(b *testing.B, clients int, step func(client int) error) {
	var all sync.WaitGroup
	b.ResetTimer()
	for i := range clients {
		all.Go(func() {
			for n := i; n < b.N; n += clients {
				if err := step(i); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "op/s")
}

// voters are three nodes with sockets and synced files, and a session on each.
func voters(b *testing.B) (nodes [3]*node.Node, sessions [3]*session.Session) {
	at := freeAddrs(b)
	var errs [3]error
	var all sync.WaitGroup
	for i := range nodes {
		all.Go(func() {
			nodes[i], errs[i] = node.Start(b.Context(), node.Config{
				Name: fmt.Sprint("n", i), Dir: b.TempDir(), Listen: at[i], Join: at, Expect: 3, Secret: "only for this benchmark",
				Logger: slog.New(slog.DiscardHandler),
			})
		})
	}
	all.Wait()
	require.NoError(b, errors.Join(errs[:]...))
	b.Cleanup(func() {
		for _, n := range nodes {
			require.NoError(b, n.Close())
		}
	})
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	for i, n := range nodes {
		var err error
		require.NoError(b, n.Ready(ctx))
		sessions[i], err = n.Session(ctx, time.Minute)
		require.NoError(b, err)
	}
	return nodes, sessions
}

// freeAddrs are ports that nobody uses at this moment.
func freeAddrs(b *testing.B) (at []string) {
	for range 3 {
		conn, err := net.ListenPacket("udp", "127.0.0.1:0")
		require.NoError(b, err)
		defer conn.Close() // held until all are chosen, so that none comes twice
		at = append(at, conn.LocalAddr().String())
	}
	return at
}

package replica_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"os"
	"path/filepath"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica"
)

// Four replicas serve one member. In production, each party runs one replica in a process of its own,
// and loads its files with bft.ReadCharter and bft.ReadKey.
func Example() {
	check := func(errs ...error) {
		if err := errors.Join(errs...); err != nil {
			log.Fatal(err)
		}
	}
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "replicas")
	check(err)
	defer func() { check(os.RemoveAll(dir)) }()

	public, memberKey, err := ed25519.GenerateKey(nil)
	check(err)
	charter := bft.Charter{Name: "example", Version: 1, Members: []bft.Member{{Name: "shop", Key: public, Write: []string{""}}}}
	var configs []replica.Config
	for _, name := range []string{"r1", "r2", "r3", "r4"} {
		public, key, err := ed25519.GenerateKey(nil)
		clients, clientsErr := net.Listen("tcp", "127.0.0.1:0")
		peers, peersErr := net.Listen("tcp", "127.0.0.1:0")
		check(err, clientsErr, peersErr)
		charter.Replicas = append(charter.Replicas, bft.Replica{Name: name, Key: public, Addr: clients.Addr().String(), PeerAddr: peers.Addr().String()})
		configs = append(configs, replica.Config{
			Key: key, Dir: filepath.Join(dir, name), Listener: clients, PeerListener: peers, Logger: slog.New(slog.DiscardHandler),
			New: true, // only at a key's first start
		})
	}
	for _, cfg := range configs {
		cfg.Charter = charter
		r, err := replica.Start(ctx, cfg)
		check(err)
		defer func() { check(r.Close()) }()
	}

	client, err := bft.Dial(ctx, charter, memberKey)
	check(err)
	orders, err := client.Counter("orders").Add(ctx, 1)
	check(err, client.Close())
	fmt.Println("orders:", orders)
	// Output: orders: 1
}

package backup_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
)

// A cluster without data directories saves its state when it stops, and the next one restores it.
func Example() {
	dir, err := os.MkdirTemp("", "backups") // in production, a mount that all nodes share
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()

	cfg := node.Config{Backups: node.BackupConfig{Store: backup.Dir(dir)}}
	for range 2 {
		err := node.Run(context.Background(), cfg, func(ctx context.Context, n *node.Node) error {
			starts, err := n.Counter("starts").Add(ctx, 1)
			if err != nil {
				return err
			}
			fmt.Println("start", starts)
			return nil
		})
		if err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// start 1
	// start 2
}

// Command minimal is the program whose size the size step of .ci/run checks: it starts a node
// and takes a lock.
package main

import (
	"context"
	"errors"
	"log"

	"github.com/clatter-go/clatter/node"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) (err error) {
	n, err := node.Start(ctx, node.Config{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Close()) }()
	hold, err := n.Mutex("example").Lock(ctx)
	if err != nil {
		return err
	}
	return hold.Unlock(ctx)
}

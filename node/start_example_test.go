package node_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/node"
)

// Start suits a program that manages its own shutdown. Otherwise use [node.Run], which also
// handles signals and leaves the cluster.
func ExampleStart() {
	starting, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel() // the node outlives this context

	// This is a cluster of one on loopback, which stores nothing on disk. A deployed node also sets
	// Listen, Dir, Join, Expect and SecretFile, or gets its Config from node.ConfigFromEnv.
	n, err := node.Start(starting, node.Config{Name: "alice", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}

	// Leave passes the node's tasks, locks and vote to other nodes. It needs a context of its own,
	// because the program's context has usually ended by then.
	defer func() {
		leaving, cancel := context.WithTimeout(context.Background(), 25*time.Second)
		defer cancel()
		fmt.Println("left:", n.Leave(leaving))
	}()

	// Start does not wait for the other nodes. Ready returns once the cluster can be used.
	if err := n.Ready(starting); err != nil {
		fmt.Println("not ready:", err)
		return
	}
	fmt.Println(n.Name(), "is ready")
	// Output:
	// alice is ready
	// left: <nil>
}

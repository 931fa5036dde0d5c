package node_test

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"log/slog"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

func Example() {
	ctx := context.Background()
	// A cluster of one. Set Listen, Join, Expect: 3, Secret and Dir for a real one.
	n, err := node.Start(ctx, node.Config{Name: "alice", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	err = n.Mutex("invoice/42").Do(ctx, func(ctx context.Context, h *lock.Hold) error {
		fmt.Println(n.Name(), "holds the lock:", h.Valid())
		return nil
	})
	fmt.Println(err)
	for m := range n.Members() {
		fmt.Println(m.Name, m.State)
	}
	// Output:
	// alice holds the lock: true
	// <nil>
	// alice alive
}

// What is going on in the cluster, from any of its nodes.
func ExampleAdmin() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{Name: "alice", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)
	if _, err := n.Mutex("invoice/42").Lock(ctx, lock.WithOwner("billing")); err != nil {
		log.Fatal(err)
	}
	if _, err := n.Election("compactor").Campaign(ctx, nil); err != nil {
		log.Fatal(err)
	}

	for l, err := range n.Admin().Holds(ctx, "invoice/") {
		fmt.Println(l.Name, "held by", l.Holders[0].Node, l.Holders[0].Label, err)
	}
	for e, err := range n.Admin().Elections(ctx, "") {
		fmt.Println(e.Name, "led by", e.Leader, err)
	}
	r, err := n.Admin().Report(ctx) // all of it in one answer, for graphs and pages
	fmt.Println(r.Raft.Leader, r.State.Locks.Used, r.State.Elections.Used, err)
	// Output:
	// invoice/42 held by alice billing <nil>
	// compactor led by alice <nil>
	// alice 1 1 <nil>
}

// A backup of one cluster comes into another. Make it while all is well, and keep it elsewhere.
func ExampleAdmin_Restore() {
	ctx := context.Background()
	found := func(name string) *node.Node {
		n, err := node.Start(ctx, node.Config{Name: name, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			log.Fatal(err)
		}
		return n
	}
	old := found("alice")
	if _, err := old.KV("config/").Put(ctx, "color", []byte("green")); err != nil {
		log.Fatal(err)
	}
	var backup bytes.Buffer // a file, mostly
	fmt.Println("saved:", old.Admin().Snapshot(ctx, &backup))
	_ = old.Close() // and gone for good

	n := found("bob")
	defer n.Leave(ctx)
	fmt.Println("restored:", n.Admin().Restore(ctx, &backup))
	e, err := n.KV("config/").Get(ctx, "color")
	fmt.Println(string(e.Value), err)
	// Output:
	// saved: <nil>
	// restored: <nil>
	// green <nil>
}

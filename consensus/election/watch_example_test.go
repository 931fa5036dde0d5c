package election_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/node"
)

// Clients follow the leader by what it announces.
func ExampleElection_Observe() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	e := n.Election("primary")
	for l, err := range e.Observe(ctx) {
		switch {
		case err != nil:
			log.Fatal(err)
		case l.Vacant && l.Epoch == 0:
			fmt.Println("nobody leads yet")
			if _, err := e.Campaign(ctx, []byte("10.0.0.7:5432")); err != nil {
				log.Fatal(err)
			}
			continue
		}
		fmt.Printf("the primary is %s\n", l.Value)
		break
	}
	// Output:
	// nobody leads yet
	// the primary is 10.0.0.7:5432
}

// Before an update of its machine the leader's place goes to another node.
func ExampleElection_Transfer() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	a := alone(ctx)
	defer a.Close()
	b, err := node.Start(ctx, node.Config{Name: "b", Join: []string{a.Addr()}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	defer b.Close()

	lead := func(ctx context.Context, l *election.Leadership) error {
		<-ctx.Done() // work until then
		return nil
	}
	done := make(chan error, 2)
	for i, n := range []*node.Node{a, b} {
		go func() { done <- n.Election("primary").Run(ctx, lead) }()
		for { // in line before the next one asks
			if all, err := a.Election("primary").Candidates(ctx); err != nil || len(all) > i {
				break
			}
		}
	}
	fmt.Println(a.Election("primary").Transfer(ctx, "b"))
	leader, err := a.Election("primary").Leader(ctx)
	fmt.Println(leader.Node, err)
	cancel()
	<-done
	<-done
	// Output:
	// <nil>
	// b <nil>
}

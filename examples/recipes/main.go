// Recipes builds well-known patterns from keys and watches: ZooKeeper's lock and election, the
// SET NX lock, Redlock, a fixed-window rate limit, agreement on one value, a counter by
// compare-and-swap, and a message to all nodes. docs/guides/recipes.md says when to use each.
//
//	go run ./examples/recipes     # ends by itself
//
// Copy line.go to build another protocol in which clients stand in line. For locks and
// elections take the ready ones: they need fewer steps, and know of deadlocks, of who waits for
// whom, and of a caller that gives up while its request is on the way.
//
//	go test ./examples/recipes -run xxx -bench . -benchtime 1s     # what each costs
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node"
)

func main() {
	slog.SetDefault(slog.New(slog.DiscardHandler)) // only the story
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := errors.Join(run(ctx, os.Stdout), runDemos(ctx, os.Stdout)); err != nil {
		fmt.Fprintln(os.Stderr, "recipes: failed:", err)
		os.Exit(1)
	}
	fmt.Println("recipes: ok")
}

// run starts a cluster of one node and lets the same happen in four ways.
func run(ctx context.Context, out io.Writer) error {
	n, err := node.Start(ctx, node.Config{})
	if err != nil {
		return err
	}
	defer n.Close()
	for _, w := range []way{lockRecipe(n), readyLock(n), electionRecipe(n), readyElection(n)} {
		if err := w.handOver(ctx, n); err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
		fmt.Fprintf(out, "%s: a was in, b died in line, c came next\n", w.name)
	}
	return nil
}

// way is one way to let clients in one after the other.
type way struct {
	name   string
	enter  func(ctx context.Context, s *session.Session, who string) (leave, error)
	inLine func(ctx context.Context) (int, error) // who is in included
}

type leave func(context.Context) error

func lockRecipe(n *node.Node) way {
	l := NewLock(n, "door")
	return way{"lock, by the recipe", func(ctx context.Context, s *session.Session, _ string) (leave, error) {
		h, err := l.Lock(ctx, s)
		if err != nil {
			return nil, err
		}
		return h.Unlock, nil
	}, l.line.length}
}

func readyLock(n *node.Node) way {
	m := n.Mutex("door")
	return way{"lock, ready made", func(ctx context.Context, s *session.Session, _ string) (leave, error) {
		h, err := m.Lock(ctx, lock.WithSession(s))
		if err != nil {
			return nil, err
		}
		return h.Unlock, nil
	}, func(ctx context.Context) (int, error) {
		i, err := m.Info(ctx)
		return len(i.Holders) + len(i.Waiters), err
	}}
}

func electionRecipe(n *node.Node) way {
	e := NewElection(n, "boss")
	return way{"election, by the recipe", func(ctx context.Context, s *session.Session, who string) (leave, error) {
		h, err := e.Campaign(ctx, s, who)
		if err != nil {
			return nil, err
		}
		leader, err := e.Leader(ctx)
		return h.Unlock, agree(who, leader, err)
	}, e.line.length}
}

func readyElection(n *node.Node) way {
	e := n.Election("boss")
	return way{"election, ready made", func(ctx context.Context, s *session.Session, who string) (leave, error) {
		l, err := e.Campaign(ctx, []byte(who), election.WithSession(s))
		if err != nil {
			return nil, err
		}
		leader, err := e.Leader(ctx)
		return l.Resign, agree(who, string(leader.Value), err)
	}, func(ctx context.Context) (int, error) {
		all, err := e.Candidates(ctx)
		return len(all), err
	}}
}

// agree checks that everybody is told of the one who leads.
func agree(who, leader string, err error) error {
	if err == nil && leader != who {
		err = fmt.Errorf("%s leads, and others are told that %q does", who, leader)
	}
	return err
}

// handOver lets a in; b and c stand in line, b dies there, a leaves, and c has to come in.
func (w *way) handOver(ctx context.Context, n *node.Node) error {
	var clients [3]*session.Session
	var entered [3]chan error
	var leaves [3]leave
	for i, who := range []string{"a", "b", "c"} {
		s, err := n.Session(ctx, 10*time.Second)
		if err != nil {
			return err
		}
		defer s.Close(ctx)
		clients[i], entered[i] = s, make(chan error, 1)
		go func() {
			var err error
			leaves[i], err = w.enter(ctx, s, who)
			entered[i] <- err
		}()
		for have := 0; have <= i; { // the next one comes when this one stands in line
			if have, err = w.inLine(ctx); err != nil {
				return err
			}
		}
	}
	if err := <-entered[0]; err != nil {
		return err
	}
	if err := clients[1].Close(ctx); err != nil {
		return err
	}
	if err := <-entered[1]; err == nil {
		return errors.New("b was let in without a session")
	}
	if err := leaves[0](ctx); err != nil {
		return err
	}
	if err := <-entered[2]; err != nil {
		return err
	}
	return leaves[2](ctx)
}

package session_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node"
)

// alone starts a cluster of one on loopback; a real one sets Listen, Join, Expect and Secret.
// dir keeps what it knows over a restart; "" keeps nothing.
func alone(ctx context.Context, dir string) *node.Node {
	n, err := node.Start(ctx, node.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	return n
}

func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx, "")
	defer n.Close()

	s, err := n.Session(ctx, 5*time.Second) // locks and keys may share one lease
	if err != nil {
		log.Fatal(err)
	}
	h, err := n.Mutex("shard/7").Lock(ctx, lock.WithSession(s))
	if err != nil {
		log.Fatal(err)
	}
	if _, err := n.KV("owners/").Put(ctx, "7", []byte("me"), kv.Ephemeral(s)); err != nil {
		log.Fatal(err)
	}
	fmt.Println(s.Valid(), h.Valid())
	fmt.Println(s.Close(ctx))
	fmt.Println(s.Valid(), h.Valid())
	_, err = n.KV("owners/").Get(ctx, "7")
	fmt.Println(err)
	// Output:
	// true true
	// <nil>
	// false false
	// get "7": the key does not exist
}

// A program that is restarted for an update keeps its lock, and nobody gets it in between.
func ExampleSession_Suspend() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	// The old process.
	n := alone(ctx, dir)
	s, err := n.Session(ctx, 10*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	h, err := n.Mutex("printer").Lock(ctx, lock.WithSession(s))
	if err != nil {
		log.Fatal(err)
	}
	first := h.Token()
	id, secret := s.ID(), s.Secret() // to a file that only this program can read
	if err := s.Suspend(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("still mine:", h.Valid())
	if err := n.Leave(ctx); err != nil {
		log.Fatal(err)
	}

	// The new one, within 10 s.
	n = alone(ctx, dir)
	defer n.Close()
	_, err = n.Mutex("printer").TryLock(ctx)
	fmt.Println("free for others:", !errors.Is(err, lock.ErrLocked))
	s, err = n.Resume(ctx, id, secret)
	if errors.Is(err, session.ErrNotFound) {
		s, err = n.Session(ctx, 10*time.Second) // too late: stand in line like everybody
	}
	if err != nil {
		log.Fatal(err)
	}
	h, err = n.Mutex("printer").Lock(ctx, lock.WithSession(s))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("holding with a higher token:", h.Token() > first)
	// Output:
	// still mine: false
	// free for others: false
	// holding with a higher token: true
}

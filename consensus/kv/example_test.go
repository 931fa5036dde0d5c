package kv_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
)

// alone starts a cluster of one on loopback; a real one sets Listen, Join, Expect and Secret.
func alone(ctx context.Context) *node.Node {
	n, err := node.Start(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	return n
}

func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	k := n.KV("config/")
	rev, err := k.Put(ctx, "color", []byte("blue"), kv.IfAbsent())
	if err != nil {
		log.Fatal(err)
	}
	if _, err := k.Put(ctx, "color", []byte("green"), kv.IfRev(rev)); err != nil {
		log.Fatal(err)
	}
	_, err = k.Put(ctx, "color", []byte("red"), kv.IfRev(rev))
	fmt.Println("a late writer:", errors.Is(err, kv.ErrConflict))

	for c, err := range k.Watch(ctx, "") {
		if err != nil || c.Kind == kv.Synced {
			break
		}
		fmt.Println(c.Kind, c.Entry.Key, string(c.Entry.Value))
	}

	type limits struct{ Burst int }
	_, err = kv.MapOf[limits](k).Update(ctx, "limits", func(l *limits) error { l.Burst++; return nil })
	fmt.Println(err)
	// Output:
	// a late writer: true
	// Init color green
	// <nil>
}

// A service registers its instances, and others ask who is there.
func ExampleKV_Children() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	k := n.KV("services/")
	for _, instance := range []string{"billing/10.0.0.1:80", "billing/10.0.0.2:80", "mail/10.0.0.3:25"} {
		if _, err := k.Put(ctx, instance, nil, kv.TTL(time.Hour)); err != nil {
			log.Fatal(err)
		}
	}
	for _, dir := range []string{"", "billing"} {
		for e, err := range k.Children(ctx, dir) {
			fmt.Printf("%q has %s %v\n", dir, e.Key, err)
		}
	}
	// Output:
	// "" has billing/ <nil>
	// "" has mail/ <nil>
	// "billing" has billing/10.0.0.1:80 <nil>
	// "billing" has billing/10.0.0.2:80 <nil>
}

// Settings that every node follows: a watch has bytes, and the map knows how to read them.
func ExampleMap_Decode() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	type limits struct{ Burst, Rate int }
	k := n.KV("config/")
	m := kv.MapOf[limits](k)
	_, err := k.Txn(ctx, func(tx *kv.Tx) error {
		for name, l := range map[string]limits{"free": {Burst: 1}, "paid": {Burst: 50, Rate: 10}} {
			b, err := m.Encode(l)
			if err != nil {
				return err
			}
			tx.Put(name, b)
		}
		return nil
	})
	fmt.Println(err)
	for c, err := range k.Watch(ctx, "") {
		if err != nil || c.Kind == kv.Synced {
			break
		}
		l, err := m.Decode(c.Entry)
		fmt.Println(c.Entry.Key, l, err)
	}
	// Output:
	// <nil>
	// free {1 0} <nil>
	// paid {50 10} <nil>
}

// Money that moves from one key to another is never in both, and never in none.
func ExampleKV_Txn() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	k := n.KV("accounts/")
	if _, err := k.Put(ctx, "ann", []byte("100")); err != nil {
		log.Fatal(err)
	}
	move := func(tx *kv.Tx) error {
		e, err := tx.Get("ann")
		if err != nil {
			return err
		}
		tx.Delete("ann")
		tx.Put("bob", e.Value)
		return nil
	}
	_, err := k.Txn(ctx, move)
	fmt.Println(err)
	_, err = k.Txn(ctx, move)
	fmt.Println(errors.Is(err, kv.ErrNotFound))
	for e, err := range k.Scan(ctx, "") {
		fmt.Println(e.Key, string(e.Value), err)
	}
	// Output:
	// <nil>
	// true
	// bob 100 <nil>
}

// A consumer that remembers the revision of what it has done goes on behind it.
func ExampleFrom() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	k := n.KV("jobs/")
	for _, job := range []string{"sweep", "paint", "polish"} {
		if _, err := k.Append(ctx, "", []byte(job)); err != nil {
			log.Fatal(err)
		}
	}
	done := kv.Rev(0)
	for range 3 {
		for c, err := range k.Watch(ctx, "", kv.From(done)) {
			if errors.Is(err, kv.ErrCompacted) {
				log.Fatal("watch without From, and look at the whole state")
			}
			fmt.Println(string(c.Entry.Value))
			done = c.Rev
			break // as if the process had ended
		}
	}
	// Output:
	// sweep
	// paint
	// polish
}

// A node reads what it has written itself out of its own replica.
func ExampleAtLeast() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	k := n.KV("")
	rev, err := k.Put(ctx, "color", []byte("blue"))
	if err != nil {
		log.Fatal(err)
	}
	e, err := k.Get(ctx, "color", kv.AtLeast(rev))
	fmt.Println(string(e.Value), err)
	_, err = k.Get(ctx, "color", kv.AtLeast(rev+1))
	fmt.Println(errors.Is(err, consensus.ErrInvalid))
	// Output:
	// blue <nil>
	// true
}

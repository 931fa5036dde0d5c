package races_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"strconv"
	"time"

	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

// two starts a cluster of two nodes: ann works on the first one, bob on the second.
func two() (ctx context.Context, ann, bob *node.Node, stop func()) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	quiet := slog.New(slog.DiscardHandler)
	ann, err := node.Start(ctx, node.Config{Name: "ann", Logger: quiet})
	check(err)
	bob, err = node.Start(ctx, node.Config{Name: "bob", Join: []string{ann.Addr()}, Logger: quiet})
	check(err)
	check(bob.Ready(ctx))
	return ctx, ann, bob, func() { bob.Close(); ann.Close(); cancel() }
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func nothing() {}

// Ann and bob want the last seat. Each looks whether it is free, and then takes it.
func Example_checkThenAct() {
	ctx, ann, bob, stop := two()
	defer stop()

	buy := func(n *node.Node, flight string, meanwhile func()) {
		seats := n.KV("seats/" + flight + "/")
		if _, err := seats.Get(ctx, "12A"); err == nil {
			fmt.Println(flight, "is full for", n.Name())
			return
		}
		meanwhile()
		_, err := seats.Put(ctx, "12A", []byte(n.Name()))
		check(err)
		fmt.Println(flight, "has a seat for", n.Name())
	}
	buy(ann, "CL1", func() { buy(bob, "CL1", nothing) })

	buyLocked := func(n *node.Node, flight string, meanwhile func()) {
		check(n.Mutex(flight).Do(ctx, func(context.Context, *lock.Hold) error {
			buy(n, flight, meanwhile)
			return nil
		}))
	}
	done := make(chan struct{})
	buyLocked(ann, "CL2", func() {
		go func() {
			buyLocked(bob, "CL2", nothing)
			close(done)
		}()
		for waiting := 0; waiting == 0; { // until bob stands at the door
			info, err := ann.Mutex("CL2").Info(ctx)
			check(err)
			waiting = len(info.Waiters)
		}
	})
	<-done
	// Output:
	// CL1 has a seat for bob
	// CL1 has a seat for ann
	// CL2 has a seat for ann
	// CL2 is full for bob
}

// Ann and bob each sell one of ten mugs: they read how many there are and write one less.
func Example_readModifyWrite() {
	ctx, ann, bob, stop := two()
	defer stop()
	_, err := ann.KV("stock/").Put(ctx, "mugs", []byte("10"))
	check(err)

	sell := func(n *node.Node, meanwhile func()) {
		e, err := n.KV("stock/").Get(ctx, "mugs")
		check(err)
		left, err := strconv.Atoi(string(e.Value))
		check(err)
		meanwhile()
		_, err = n.KV("stock/").Put(ctx, "mugs", strconv.AppendInt(nil, int64(left-1), 10))
		check(err)
	}
	sell(ann, func() { sell(bob, nothing) })
	e, err := ann.KV("stock/").Get(ctx, "mugs")
	check(err)
	fmt.Printf("two of 10 mugs are sold, %s are left\n", e.Value)

	// Update writes only if nobody else has written since it read, and runs again if so.
	cups := func(n *node.Node) kv.Map[int] { return kv.MapOf[int](n.KV("stock/")) }
	_, err = cups(ann).Put(ctx, "cups", 10)
	check(err)
	runs := 0
	_, err = cups(ann).Update(ctx, "cups", func(left *int) error {
		if runs++; runs == 1 {
			_, err := cups(bob).Update(ctx, "cups", func(left *int) error { *left--; return nil })
			check(err)
		}
		*left--
		return nil
	})
	check(err)
	left, _, err := cups(ann).Get(ctx, "cups")
	fmt.Printf("two of 10 cups are sold, %d are left: ann counted %d times\n", left, runs)
	check(err)
	// Output:
	// two of 10 mugs are sold, 9 are left
	// two of 10 cups are sold, 8 are left: ann counted 2 times
}

// Ann books a payment and is gone before she can say so. Bob sees a job that is not done, and does it.
func Example_doubleExecution() {
	ctx, ann, bob, stop := two()
	defer stop()

	pay := func(n *node.Node, account string, opts ...counter.Option) {
		_, err := n.Counter(account).Add(ctx, -20, opts...)
		check(err)
	}
	pay(ann, "carol")
	pay(bob, "carol")
	fmt.Println(ann.Counter("carol").Get(ctx))

	// The cluster remembers the name of the job and what came of it, whoever asks again.
	pay(ann, "dave", counter.OnceKey("invoice/7"))
	pay(bob, "dave", counter.OnceKey("invoice/7"))
	fmt.Println(ann.Counter("dave").Get(ctx))
	// Output:
	// -40 <nil>
	// -20 <nil>
}

// Ann has the lock and is paused. Her lease runs out, bob gets the lock and writes. Then ann
// goes on where she was.
func Example_lateHolder() {
	ctx, ann, bob, stop := two()
	defer stop()

	write := func(page string, store func(lock.Token, string) error) {
		lease, err := ann.Session(ctx, 10*time.Second)
		check(err)
		h, err := ann.Mutex(page).Lock(ctx, lock.WithSession(lease))
		check(err)
		check(lease.Close(ctx)) // ann is paused for longer than it lasts: to the others that looks the same
		check(bob.Mutex(page).Do(ctx, func(_ context.Context, h *lock.Hold) error { return store(h.Token(), "bob") }))
		if err := store(h.Token(), "ann"); errors.Is(err, lock.ErrStaleToken) {
			fmt.Println("ann's token is stale")
		}
	}

	var text string
	write("news", func(_ lock.Token, by string) error { text = by; return nil })
	fmt.Println("the last word has", text)

	fence := lock.NewMemoryFence() // in the one process that has the text
	write("sports", func(t lock.Token, by string) error {
		return fence.Run(ctx, "sports", t, func(context.Context) error { text = by; return nil })
	})
	fmt.Println("the last word has", text)
	// Output:
	// the last word has ann
	// ann's token is stale
	// the last word has bob
}

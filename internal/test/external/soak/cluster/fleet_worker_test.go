//go:build linux && procedures

package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// With this argument, the test binary is an instance of the fleet. All instances share a working directory.
const instanceArg = "fleet-instance"

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == outageArg {
		must(runOutageInstance())
		return
	}
	if len(os.Args) != 2 || os.Args[1] != instanceArg {
		os.Exit(m.Run())
	}
	cfg, err := node.ConfigFromEnv()
	must(err)
	must(node.Run(context.Background(), cfg, produce, consume, lead, serveProbes))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// note appends a line to the journal of all instances.
func note(kind, value string) {
	f, err := os.OpenFile("journal", os.O_WRONLY|os.O_APPEND, 0)
	must(err)
	_, err = fmt.Fprintln(f, kind, os.Getenv("CLATTER_NAME"), value)
	must(errors.Join(err, f.Close()))
}

// fence presents a new token to a file that outlives the cluster and accepts only increasing tokens.
// Only a holder whose lease has ended may be refused.
func fence(held context.Context, resource string, token lock.Token) {
	f, err := os.OpenFile(resource+".fence", os.O_RDWR|os.O_CREATE, 0o600)
	must(err)
	defer func() { must(f.Close()) }()
	must(syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
	var highest lock.Token
	if err := binary.Read(f, binary.BigEndian, &highest); !errors.Is(err, io.EOF) {
		must(err)
	}
	if token > highest {
		must(binary.Write(io.NewOffsetWriter(f, 0), binary.BigEndian, token))
		note(resource, fmt.Sprint(token))
	} else if token == highest || held.Err() == nil {
		note("refused", fmt.Sprintf("%s:%v<=%v", resource, token, highest))
	}
}

// produce increments a counter and submits a task under a lock, over and over.
func produce(ctx context.Context, n *node.Node) error {
	q, err := workqueue.Open[int64](n, "tasks", workqueue.Config{})
	if err != nil {
		return err
	}
	for ; ctx.Err() == nil; sleep(ctx, 200*time.Millisecond) {
		err := n.Mutex("resource").Do(ctx, func(ctx context.Context, h *lock.Hold) error {
			fence(ctx, "token", h.Token())
			count, err := n.Counter("count").Add(ctx, 1)
			if err != nil {
				return err
			}
			note("count", fmt.Sprint(count))
			id, err := q.Submit(ctx, count, workqueue.Delay(6*time.Second)) // so that every stop finds tasks waiting
			if err == nil {
				note("submitted", fmt.Sprint(id))
			}
			return err
		})
		if err != nil && ctx.Err() == nil {
			log.Println("a call failed:", err)
		}
	}
	return nil
}

func consume(ctx context.Context, n *node.Node) error {
	q, err := workqueue.Open[int64](n, "tasks", workqueue.Config{})
	if err != nil {
		return err
	}
	return q.Handle(ctx, func(_ context.Context, t *workqueue.Task[int64]) error {
		note("handled", fmt.Sprint(t.ID))
		return nil
	}, workqueue.Workers{N: 4})
}

func lead(ctx context.Context, n *node.Node) error {
	return n.Election("leader").Keep(ctx, func(ctx context.Context, l *election.Leadership) error {
		fence(ctx, "epoch", l.Epoch())
		<-ctx.Done()
		return nil
	})
}

func serveProbes(ctx context.Context, n *node.Node) error {
	return n.ListenAndServe(ctx, &http.Server{Addr: ":8081", Handler: n.Handler(), ReadHeaderTimeout: time.Minute})
}

package main

import (
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"os"
	"sync"
	"time"
)

// connectionFile is the descriptor on which an application process receives calls.
const connectionFile = 3

// app is an application process: one member of an embedded system or the clients of a server, and its
// share of the callers. The job calls the exported methods through net/rpc, one at a time.
// Times cross between processes as readings of the machine's wall clock.
type app struct {
	ctx     context.Context // ends with the process
	number  int
	member  member
	clients []client
	load    preparedLoad
	tasks   taskCounter
	seen    chan sighting
	queues  emptyTasks

	endWitness func() (Tally, error)
}

// None is the argument or reply of a call that has none.
type None = struct{}

// serveApp answers the job's calls until the job has gone.
func serveApp(ctx context.Context, l layout) error {
	p, err := peerNamed(l.Peer)
	if err != nil {
		return err
	}
	join := p.join
	if l.Remote {
		join = p.dial
	}
	a := &app{ctx: ctx, number: l.Number}
	if a.member, err = join(ctx, l); err != nil {
		return err
	}
	server := rpc.NewServer()
	if err := server.RegisterName("app", a); err != nil {
		return err
	}
	server.ServeConn(os.NewFile(connectionFile, "job"))
	return nil
}

// open makes sure that there are n clients.
func (a *app) open(ctx context.Context, n int) error {
	for len(a.clients) < n {
		c, err := a.member.client(ctx)
		if err != nil {
			return err
		}
		a.clients = append(a.clients, c)
	}
	return nil
}

// Probe repeats a write until it succeeds, and returns when it did.
func (a *app) Probe(_ None, written *time.Time) error {
	err := retry(a.ctx, func(ctx context.Context) error {
		if err := a.open(ctx, 1); err != nil {
			return err
		}
		return a.clients[0].put(ctx, "probe", []byte("x"))
	})
	*written = time.Now()
	return err
}

// Connect opens the first client.
func (a *app) Connect(None, *None) error { return a.open(a.ctx, 1) }

// Leads reports whether this process has the leader, or is connected to it.
func (a *app) Leads(_ None, leads *bool) (err error) {
	*leads, err = a.member.leads(a.ctx)
	return err
}

// Recover starts a write every 20 ms, and returns when the first succeeded. The attempts overlap, so
// that one that waits for a dead leader does not decide the result.
func (a *app) Recover(_ None, written *time.Time) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithTimeout(a.ctx, patience)
	defer cancel()
	first := make(chan time.Time, 1)
	for tick := time.Tick(20 * time.Millisecond); ; {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			if a.clients[0].put(ctx, "probe", []byte("x")) == nil {
				select {
				case first <- time.Now():
				default:
				}
			}
		})
		select {
		case *written = <-first:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("no write after the leader was killed: %w", context.Cause(ctx))
		case <-tick:
		}
	}
}

const watchedKey = "watched"

// sighting is a value that a watcher received.
type sighting struct {
	Value string
	At    time.Time
}

// Write sets the watched key, and returns when the write began.
func (a *app) Write(value string, began *time.Time) error {
	*began = time.Now()
	return a.clients[0].put(a.ctx, watchedKey, []byte(value))
}

// Watch begins to watch the key, for the rest of the process.
func (a *app) Watch(None, *None) error {
	w, ok := a.clients[0].(watcher)
	if !ok {
		return errors.New("the system has no watches")
	}
	a.seen = make(chan sighting, 16) // each write is awaited before the next
	return w.watch(a.ctx, watchedKey, func(value []byte) { a.seen <- sighting{string(value), time.Now()} })
}

// Seen returns when the watcher received a value.
func (a *app) Seen(value string, at *time.Time) error {
	for timeout := time.After(patience); ; {
		select {
		case s := <-a.seen:
			if s.Value == value {
				*at = s.At
				return nil
			}
		case <-timeout:
			return errors.New("the watcher missed a write")
		}
	}
}

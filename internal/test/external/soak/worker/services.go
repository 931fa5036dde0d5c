//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
	"github.com/clatter-go/clatter/node/service"
)

const serviceName = "api"

// startServices offers three instances: one with the process's name as its ID, one whose check always
// fails, and one that comes and goes. Nothing connects to their addresses.
func startServices(ctx context.Context, w *worker) {
	catalog := service.Open(w.node, service.Config{})
	register := func(ctx context.Context, id, addr string) (*service.Registration, error) {
		call := begin(event.Event{Kind: event.Register, ID: id})
		r, err := catalog.Register(ctx, instance(id, addr))
		finish(call, err)
		return r, err
	}

	w.background.Go(func() {
		// until fails only when the process stops.
		_ = until(ctx, func() error {
			failing := service.Check{Probe: func(context.Context) error { return errPlanned }}
			_, err := catalog.Register(ctx, instance("unhealthy", ":23001"), failing)
			return err
		})
		_ = until(ctx, func() error {
			_, err := register(ctx, *proc, ":23002")
			return err
		})
	})

	w.write(ctx, 8*time.Second, func(ctx context.Context) {
		id := unique()
		if r, err := register(ctx, id, fmt.Sprint(":", 23100+rand.N(100))); err == nil {
			sleep(ctx, rand.N(3*time.Second))
			finish(event.Event{Kind: event.Deregister, ID: id}, r.Close(ctx))
		}
	})

	w.observe(ctx, time.Second, func(ctx context.Context) {
		e := event.Event{Kind: event.Lookup, Start: now()}
		instances, err := catalog.Lookup(ctx, serviceName)
		for _, in := range instances {
			e.List = append(e.List, in.Meta["id"])
		}
		finish(e, err)
	})
}

func instance(id, addr string) service.Instance {
	return service.Instance{Name: serviceName, Addr: addr, Meta: map[string]string{"id": id}}
}

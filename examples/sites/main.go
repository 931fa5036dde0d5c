// Sites runs two clusters, "fra" and "nyc", in one process and connects them with gateways. Code in
// fra takes a lock in nyc, mirrors its configuration, fails over to its services, and sends it tasks
// through a local queue that keeps them while nyc is out of reach.
//
//	go run ./examples/sites     # ends by itself
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/workqueue"
)

func main() {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "sites: failed:", err)
		os.Exit(1)
	}
	fmt.Println("sites: ok")
}

// demo has one node for each site. A real site has three or more, of which two are gateways.
type demo struct {
	fra, nyc *node.Node
	sites    *site.Sites // as fra sees them

	fail  context.CancelCauseFunc
	tasks sync.WaitGroup
}

// start runs f until its context ends. If it fails, so does the demonstration.
func (d *demo) start(f func() error) { d.tasks.Go(func() { d.fail(f()) }) }

func run() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	var d demo
	ctx, d.fail = context.WithCancelCause(ctx)
	if d.fra, err = node.Start(ctx, node.Config{Name: "a", Listen: "127.0.0.1:0", Secret: rand.Text()}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.fra.Close()) }()
	if d.nyc, err = node.Start(ctx, node.Config{Name: "b", Listen: "127.0.0.1:0", Secret: rand.Text()}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.nyc.Close()) }()
	defer d.tasks.Wait()
	defer cancel()
	d.sites = site.Open(d.fra) // it closes with the node

	for _, step := range []func(context.Context) error{d.fillOutbox, d.connect, d.receiveMail, d.lock, d.mirror, d.failOver} {
		if err := step(ctx); err != nil {
			return errors.Join(err, context.Cause(ctx))
		}
	}
	return nil
}

// fillOutbox submits tasks for nyc before the sites are connected.
func (d *demo) fillOutbox(ctx context.Context) error {
	outbox, err := workqueue.Open[string](d.fra, "outbox-nyc", workqueue.Config{})
	if err != nil {
		return err
	}
	mail, err := workqueue.Open[string](d.sites.At("nyc"), "mail", workqueue.Config{})
	if err != nil {
		return err
	}
	d.start(func() error { return outbox.Handle(ctx, relay("fra/outbox-nyc/", mail), workqueue.Workers{}) })
	for _, to := range []string{"one", "two", "three"} {
		if _, err := outbox.Submit(ctx, to+"@example.com"); err != nil {
			return err
		}
	}
	fmt.Println("nyc is out of reach: 3 tasks wait in fra's outbox")
	return nil
}

// connect starts a gateway in each site. Only nyc exports anything.
func (d *demo) connect(ctx context.Context) error {
	secret := rand.Text() // of the gateways; neither site learns the other's own
	export := site.Export{Read: []string{"config/"}, Write: []string{"billing/"}, Queues: []string{"mail"}, Services: []string{"search"}}
	d.start(func() error { return site.Serve(ctx, d.nyc, site.Config{Site: "nyc", Secret: secret, Export: export}) })

	// Real gateways have a fixed Listen address. This one has a free port, which it registers.
	for gateways, err := range service.Open(d.nyc, service.Config{}).Watch(ctx, site.GatewayService) {
		if err != nil {
			return err
		}
		if len(gateways) > 0 {
			cfg := site.Config{Site: "fra", Secret: secret, Join: []string{gateways[0].WANAddr}}
			d.start(func() error { return site.Serve(ctx, d.fra, cfg) })
			break
		}
	}
	return nil
}

func (d *demo) receiveMail(ctx context.Context) error {
	mail, err := workqueue.Open[string](d.nyc, "mail", workqueue.Config{})
	if err != nil {
		return err
	}
	sent := make(chan string, 3)
	send := func(_ context.Context, t *workqueue.Task[string]) error {
		sent <- t.Payload
		return nil
	}
	d.start(func() error { return mail.Handle(ctx, send, workqueue.Workers{}) })
	recipients := map[string]bool{}
	for len(recipients) < cap(sent) {
		select {
		case to := <-sent:
			recipients[to] = true
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	fmt.Printf("the sites are connected: nyc ran %d tasks\n", len(recipients))
	return nil
}

func (d *demo) lock(ctx context.Context) error {
	nyc := d.sites.At("nyc")
	hold, err := nyc.Mutex("billing/run").Lock(ctx)
	if err != nil {
		return err
	}
	info, err := d.nyc.Mutex("billing/run").Info(ctx)
	if err != nil {
		return err
	}
	for _, holder := range info.Holders {
		fmt.Println("nyc's lock billing/run is held by", holder.Node)
	}
	_, err = nyc.KV("").Put(ctx, "config/colour", []byte("red"))
	fmt.Println("fra may not write nyc's configuration:", errors.Is(err, site.ErrNotExported))
	return hold.Unlock(ctx)
}

func (d *demo) mirror(ctx context.Context) error {
	d.start(func() error { return d.sites.At("nyc").Mirror(ctx, "config/", "nyc/config/") })
	if _, err := d.nyc.KV("config/").Put(ctx, "colour", []byte("green")); err != nil {
		return err
	}
	for change, err := range d.fra.KV("nyc/config/").Watch(ctx, "") {
		if err != nil {
			return err
		}
		if change.Entry.Key == "colour" {
			fmt.Printf("fra's mirror has colour=%s\n", change.Entry.Value)
			break
		}
	}
	return nil
}

func (d *demo) failOver(ctx context.Context) error {
	search := service.Instance{Name: "search", Addr: "127.0.0.1:8080", WANAddr: "search.nyc.example:443"}
	if _, err := service.Open(d.nyc, service.Config{}).Register(ctx, search); err != nil {
		return err
	}
	catalog := service.Open(d.fra, service.Config{Failover: d.sites.Nearest()})
	for instances, err := range catalog.Watch(ctx, "search", service.Nearest()) {
		if err != nil {
			return err
		}
		if len(instances) > 0 {
			fmt.Printf("fra has no search service, and uses %s in %s\n", instances[0].Addr, instances[0].Site)
			break
		}
	}
	return nil
}

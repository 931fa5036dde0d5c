package site

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/attach"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/transport"
)

// directory is a node's view of the federation. It finds the gateways of its own site in the service
// catalogue, and asks each for its report twice a second. It does nothing until start is called.
type directory struct {
	node  *node.Node
	host  *attach.Host
	ctx   context.Context
	spawn func(func()) bool // starts a goroutine that Sites.Close waits for, unless that has begun

	once  sync.Once
	paths paths
	view  atomic.Pointer[view] // never nil

	mu       sync.Mutex
	site     string
	listed   []string         // the registered gateways; nil until the catalogue has answered
	polled   map[string]error // the result of each running poller's last call
	unlisted error            // why the catalogue cannot be read
}

// view is the state of a directory at one moment. It never changes.
type view struct {
	sites    []Info // nearest first
	order    []string
	seen     map[string]sighting // by site
	settled  bool                // every registered gateway was asked once
	problem  error               // why no gateway of the own site can be used, or nil
	replaced chan struct{}
}

var (
	errNotAsked   = errors.New("no gateway of this site has answered yet")
	errNoCatalog  = errors.New("no replica of this site has listed its gateways yet")
	errNoGateways = errors.New("this site has no gateway: run site.Serve on two or three of its nodes")
)

func (d *directory) start() {
	d.once.Do(func() {
		d.spawn(d.follow)
		d.spawn(func() {
			for wait.Sleep(d.ctx, reviewEvery) {
				d.paths.review(time.Now())
				d.publish()
			}
		})
	})
}

// follow runs a poller for each registered gateway.
func (d *directory) follow() {
	catalog := service.Open(d.node, service.Config{Logger: d.host.Logger})
	defer func() { _ = catalog.Close() }() // it has no registrations
	for {
		for instances, err := range catalog.Watch(d.ctx, GatewayService, service.Unhealthy()) {
			d.list(instances, err)
			d.publish()
		}
		if !wait.Sleep(d.ctx, time.Second) {
			return
		}
	}
}

func (d *directory) list(instances []service.Instance, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unlisted = err
	if err != nil {
		return
	}
	d.listed = []string{}
	for _, healthy := range []bool{true, false} {
		for _, in := range instances {
			if in.Healthy != healthy || len(d.listed) == MaxGateways || slices.Contains(d.listed, in.Node) {
				continue
			}
			d.listed = append(d.listed, in.Node)
			if _, running := d.polled[in.Node]; !running {
				d.polled[in.Node] = errNotAsked
				d.spawn(func() { d.poll(in.Node) })
			}
		}
	}
}

// poll asks one gateway until it is neither registered nor answering. A gateway loses its
// registration early when its node leaves, and may still carry that node's last calls.
func (d *directory) poll(gateway string) {
	for {
		began := time.Now()
		r, err := d.ask(gateway)
		if err == nil {
			now := time.Now()
			for i := range r.Sites {
				d.paths.set(r.Sites[i].Name, gateway, r.Sites[i].sighting(now))
			}
			d.paths.drop(gateway, func(site string) bool {
				return slices.ContainsFunc(r.Sites, func(s siteReport) bool { return s.Name == site })
			})
		}

		d.mu.Lock()
		first := errors.Is(d.polled[gateway], errNotAsked)
		d.polled[gateway] = err
		if err == nil {
			d.site = r.Site
		}
		gone := err != nil && !slices.Contains(d.listed, gateway)
		if gone {
			delete(d.polled, gateway)
			d.paths.drop(gateway, nil)
		}
		d.mu.Unlock()

		if first {
			d.publish()
		}
		if gone || !wait.Sleep(d.ctx, probeEvery-time.Since(began)) {
			return
		}
	}
}

func (d *directory) ask(gateway string) (report, error) {
	if gateway == d.node.Name() {
		if g := gatewayOf(d.node); g != nil {
			return g.report()
		}
		return report{}, errStopped
	}
	ctx, cancel := context.WithTimeout(d.ctx, d.host.Stretch(suspectAfter))
	defer cancel()
	b, err := d.host.Transport.Call(ctx, gateway, methodReport, nil)
	if err != nil {
		return report{}, err
	}
	return parseReport(b)
}

// publish replaces the view.
func (d *directory) publish() {
	d.mu.Lock()
	defer d.mu.Unlock()
	now, old := time.Now(), d.view.Load()
	sites := d.paths.summary(now)
	v := &view{order: nearestFirst(old.order, sites), seen: sites, replaced: make(chan struct{})}
	v.settled, v.problem = d.state()
	var unreachable []Info
	for _, name := range v.order {
		s := sites[name]
		info := Info{Name: name, Gateways: s.gateways, RTT: s.rtt, Reachable: s.rank(now) != unusable, Local: name == d.site, Conflict: s.conflict}
		if info.Reachable {
			v.sites = append(v.sites, info)
		} else {
			unreachable = append(unreachable, info)
		}
	}
	v.sites = append(v.sites, unreachable...)
	d.view.Store(v)
	close(old.replaced)
}

// state returns the settled and problem of a view. d.mu is held.
func (d *directory) state() (settled bool, problem error) {
	switch {
	case len(d.polled) > 0:
	case d.unlisted != nil:
		return true, fmt.Errorf("find the gateways of this site: %w", d.unlisted)
	case d.listed == nil:
		return false, errNoCatalog
	default:
		return true, errNoGateways
	}
	settled, answered := true, false
	for _, err := range d.polled {
		settled, answered = settled && !errors.Is(err, errNotAsked), answered || err == nil
		if err != nil {
			problem = fmt.Errorf("no gateway of this site answers: %v", err)
		}
	}
	if answered {
		problem = nil
	}
	return settled, problem
}

// dial opens a stream to a gateway that reaches site, if possible another one than avoid. It calls
// leave when the stream should move to a better gateway, until stop is called.
func (d *directory) dial(ctx context.Context, site, avoid string, leave func()) (c conn, gateway string, stop func() bool, err error) {
	d.start()
	gateway, streams, err := d.paths.pick(site, d.node.Name(), avoid)
	if err != nil {
		return nil, "", nil, d.explain(err)
	}
	stop = context.AfterFunc(streams, leave)
	if gateway != d.node.Name() {
		c, err = d.host.Transport.Open(ctx, gateway, transport.ClassSite)
	} else if g := gatewayOf(d.node); g != nil {
		c, err = g.pipeTo(func(c conn) { g.serveNode(g.ctx, d.host.Transport.Self(), c) })
	} else {
		err = errStopped
	}
	if err != nil {
		stop()
	}
	return c, gateway, stop, err
}

// explain adds what the directory knows to an error of pick.
func (d *directory) explain(err error) error {
	v := d.view.Load()
	switch {
	case v.problem != nil:
		return v.problem
	case errors.Is(err, errUnknownSite):
		return fmt.Errorf("%w; the known sites are %v", err, v.order)
	}
	return err
}

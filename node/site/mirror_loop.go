package site

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// A loop of mirrors closes when its last one starts or resumes. So each mirror then asks a gateway
// to trace its source back through the running mirrors of all sites. The mirror's own node may have
// no permission to read those.
const (
	methodLoop    = "site/loop"    // from a node to its own gateway; a feed, answered with the sites of a loop
	methodMirrors = "site/mirrors" // between gateways; answered with the feeds of exported keys

	// loopPasses is how often a key must pass a mirror to count as looping. A key may well return
	// once, under a name that no mirror copies again.
	loopPasses    = 4
	maxTraceSteps = 10_000
	traceTimeout  = 3 * time.Second
	maxTracePause = 10 * time.Minute
)

// feed is a mirror, as its own site describes it.
type feed struct {
	Site string `msgpack:"s"`
	From string `msgpack:"f"`
	To   string `msgpack:"t"`
}

// findLoop returns the sites through which own, a mirror in the site home, would copy its own
// output without end. It calls feedsOf once for each site that it meets.
func findLoop(home string, own feed, feedsOf func(site string) []feed) []string {
	type origin struct {
		site, prefix string
		passes       int
	}

	feeds := map[string][]feed{}
	queue := []origin{{own.Site, own.From, 1}}
	via := map[origin][]string{queue[0]: {own.Site}}
	for ; len(queue) > 0 && len(via) < maxTraceSteps; queue = queue[1:] {
		at := queue[0]
		if at.passes == loopPasses {
			return via[at]
		}

		if _, asked := feeds[at.site]; !asked {
			feeds[at.site] = feedsOf(at.site)
			if at.site == home {
				feeds[home] = append(feeds[home], own)
			}
		}

		for _, f := range feeds[at.site] {
			if !overlap(f.To, at.prefix) {
				continue
			}

			next := origin{f.Site, f.From + at.prefix[min(len(f.To), len(at.prefix)):], at.passes}
			if at.site == home && f == own {
				next.passes++
			}
			if via[next] != nil || len(next.prefix) > maxName {
				continue
			}

			queue, via[next] = append(queue, next), via[at]
			if !slices.Contains(via[at], f.Site) {
				via[next] = append(slices.Clip(via[at]), f.Site)
			}
		}
	}
	return nil
}

func (g *gateway) answerLoop(ctx context.Context, _ transport.Peer, req []byte) ([]byte, error) {
	if !g.enter() {
		return nil, errStopped
	}
	defer g.tasks.Done()

	var own feed
	if err := errors.Join(g.lacksPolicy(), wire.Unmarshal(req, &own)); err != nil {
		return nil, err
	}
	if checker := g.host.Access; checker != nil {
		who, site := g.subject(ctx, own.Site)
		if denied := checker.Check(who, site, permit.Access{Action: permit.Read, Kind: permit.Key, Name: own.From, Prefix: true}); denied != nil {
			return nil, denied
		}
	}

	ctx, cancel := context.WithTimeout(ctx, traceTimeout)
	defer cancel()
	defer context.AfterFunc(g.ctx, cancel)()

	var incomplete error
	loop := findLoop(g.cfg.Site, own, func(site string) []feed {
		feeds, err := g.feedsOf(ctx, site)
		if err != nil {
			incomplete = fmt.Errorf("list the mirrors of site %s: %w", display.Name(site), err)
		}
		return feeds
	})

	// A loop that was found is certain, but finding none proves nothing if a site did not answer.
	if loop == nil && incomplete != nil {
		return nil, incomplete
	}
	return wire.Marshal(loop)
}

func (g *gateway) feedsOf(ctx context.Context, site string) (feeds []feed, err error) {
	if site == g.cfg.Site {
		return g.exportedFeeds(ctx)
	}
	far, _, err := g.paths.pick(site, "", "")
	if err != nil {
		return nil, err
	}
	b, err := g.wan.Call(ctx, far, methodMirrors, nil)
	if err == nil {
		err = wire.Unmarshal(b, &feeds)
	}
	return feeds, err
}

func (g *gateway) answerMirrors(ctx context.Context, _ transport.Peer, _ []byte) ([]byte, error) {
	if err := g.lacksPolicy(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, traceTimeout)
	defer cancel()
	feeds, err := g.exportedFeeds(ctx)
	if err != nil {
		return nil, err
	}
	return wire.Marshal(feeds)
}

// exportedFeeds lists the running mirrors whose copies other sites can read.
func (g *gateway) exportedFeeds(ctx context.Context) (feeds []feed, err error) {
	exported := slices.Concat(g.cfg.Export.Read, g.cfg.Export.Write)
	for c, err := range cursors(ctx, g.node.KV(""), "") {
		if err != nil {
			return nil, err
		}
		if !c.Stale() && slices.ContainsFunc(exported, func(p string) bool { return p == All || overlap(p, c.To) }) {
			feeds = append(feeds, feed{c.Site, c.From, c.To})
		}
	}
	return feeds, nil
}

// trace asks a gateway of the own site for the result of findLoop.
func (d *directory) trace(ctx context.Context, own feed) (loop []string, err error) {
	gateway, _, err := d.paths.pick(own.Site, d.node.Name(), "")
	if err != nil {
		return nil, err
	}
	b, err := wire.Marshal(&own)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, traceTimeout)
	defer cancel()
	if g := gatewayOf(d.node); g != nil && gateway == d.node.Name() {
		b, err = g.answerLoop(ctx, transport.Peer{}, b)
	} else {
		b, err = d.host.Transport.Call(ctx, gateway, methodLoop, b)
	}
	if err == nil {
		err = wire.Unmarshal(b, &loop)
	}
	return loop, err
}

// loopCheck schedules the traces of a mirror. The zero value has one due.
type loopCheck struct {
	passed bool
	next   time.Time
	retry  wait.Backoff
}

// checkLoop refuses a mirror that closes a loop, if a check is due. If a gateway cannot tell, the mirror goes on and
// asks again later.
func (m *mirror) checkLoop(ctx context.Context) error {
	c := &m.loop
	if c.passed || time.Now().Before(c.next) {
		return nil
	}
	loop, err := m.remote.client.dir.trace(ctx, feed{m.remote.Name(), m.from, m.to})
	if len(loop) > 0 {
		return invalid("it would copy its own output in a cycle of mirrors through %s: "+
			"mirror into a prefix that they do not copy, or stop one of them and wait %v",
			display.Text(strings.Join(loop, ", ")), mirrorSilence)
	}
	c.passed = err == nil
	if !c.passed {
		c.retry.First, c.retry.Max = time.Second, maxTracePause
		pause := c.retry.Next()
		c.next = time.Now().Add(pause)
		if pause >= time.Minute {
			m.log.Warn("a mirror cannot check whether it is part of a cycle", "error", err)
		}
	}
	return nil
}

//go:build linux

package main

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
	"github.com/clatter-go/clatter/node/site"
)

const mirrorPrefix = "mirror/"

// startSites connects the sites and mirrors the other site's bank. It returns the home site as this
// node reaches it.
func startSites(ctx context.Context, w *worker) cluster {
	if slices.Contains(strings.Fields(*gateways), *host) {
		w.serve(ctx, "the gateway", func() error {
			return site.Serve(ctx, w.node, site.Config{
				Site: w.site, Listen: net.JoinHostPort(*host, gatewayPort), Join: withPort(*gateways, gatewayPort),
				Secret: "the soak test's federation secret",
				Export: site.Export{Read: []string{bankPrefix}, Write: []string{"reg/", "counter/", "lock/"}},
			})
		})
	}
	sites := site.Open(w.node) // it ends with the node
	if w.site == event.Far {
		home := sites.At(event.Home)
		startMirror(ctx, w, home)
		return home
	}
	startMirror(ctx, w, sites.At(event.Far))
	return w.node
}

func startMirror(ctx context.Context, w *worker, source *site.Remote) {
	w.serve(ctx, "Mirror", func() error { return source.Mirror(ctx, bankPrefix, mirrorPrefix) })
	w.observe(ctx, 4*time.Second, func(ctx context.Context) {
		// A copy may mix states of the source during a repair, so a scan counts only outside of one.
		before, err := source.Mirrored(ctx, mirrorPrefix)
		if err != nil || !before.Synced {
			return
		}
		e, scanErr := scanBank(ctx, w.node.KV(mirrorPrefix), event.Mirror, source.Name())
		if after, err := source.Mirrored(ctx, mirrorPrefix); err == nil && after.Synced && after.Rev == before.Rev {
			finish(e, scanErr)
		}
	})
}

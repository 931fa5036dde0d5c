package doctor

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/service"
)

func (d *Doctor) readServices(ctx context.Context, e *examination) error {
	catalog := service.Open(d.node, service.Config{Logger: slog.New(slog.DiscardHandler)})
	defer func() { _ = catalog.Close() }() // it has registered nothing
	names, err := catalog.Names(ctx)
	e.services = map[string][]service.Instance{}
	for i := 0; i < len(names) && err == nil; i++ {
		e.services[names[i]], err = catalog.Lookup(ctx, names[i], service.Unhealthy())
	}
	return err
}

func (e *examination) checkServices() {
	for _, name := range slices.Sorted(maps.Keys(e.services)) {
		all := e.services[name]
		action := Command("services", name) + " gives the reason for each instance. Fix it, or start another instance."
		switch bad := slices.DeleteFunc(slices.Clone(all), func(in service.Instance) bool { return in.Healthy }); len(bad) {
		case 0:
		case len(all):
			e.reportOn(name, Error, "service_down", action,
				"Service %s has no healthy instance. The one on %s says: %s.",
				display.Quote(name), bad[0].Node, sensitive(bad[0].Reason))
		default:
			e.reportOn(name, Note, "service_degraded", action,
				"Service %s has %s of %d.", display.Quote(name), display.Count(len(bad), "unhealthy instance"), len(all))
		}
	}
}

package servicefile

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/conffile"
	"github.com/clatter-go/clatter/node/internal/inside"
	"github.com/clatter-go/clatter/node/service"
)

// retryPause is the time between attempts at an instance that the cluster has refused.
const retryPause = 5 * time.Second

// File is an open services file.
type File = conffile.File[Services]

// Open reads and validates a services file.
func Open(path string) (*File, error) { return conffile.Open(path, Parse) }

// registered is an instance as the catalogue has it.
type registered struct {
	registration *service.Registration // nil before the first success
	spec         *spec                 // nil after a failure
}

// Run keeps the services of f registered until ctx ends, and then removes them.
func Run(ctx context.Context, n *node.Node, f *File, log *slog.Logger) {
	latest := make(chan Services, 1)
	offer := func(next Services) error {
		select {
		case <-latest: // not taken yet, as without a quorum
		default:
		}
		latest <- next
		return nil
	}
	files := &inside.Host(n).Files
	defer f.Follow(files, "services", log, offer)()
	report, untrack := files.Track("services")
	defer untrack()

	catalog, current := service.Open(n, service.Config{Logger: log}), map[string]*registered{}
	for wanted, refused := f.Initial, ""; ctx.Err() == nil; {
		var retry <-chan time.Time
		if err := reconcile(ctx, catalog, current, wanted); err == nil {
			refused = ""
		} else {
			retry = time.After(retryPause)
			if err.Error() != refused && ctx.Err() == nil {
				log.Error("the cluster has refused an entry of the services file, and the agent keeps trying", "err", err)
				refused = err.Error()
			}
		}
		report(refused)
		select {
		case wanted = <-latest:
		case <-retry:
		case <-ctx.Done():
		}
	}
	if err := catalog.Close(); err != nil {
		log.Warn("the services were not removed, and will expire", "err", err)
	}
}

// reconcile makes current match wanted, and returns the first error. It adds before it removes, so
// that a service that moves to another address is listed throughout.
func reconcile(ctx context.Context, catalog *service.Catalog, current map[string]*registered, wanted Services) error {
	errs := make([]error, len(wanted))
	var wg sync.WaitGroup
	for i, key := range slices.Sorted(maps.Keys(wanted)) {
		r, e := cmp.Or(current[key], &registered{}), wanted[key]
		current[key] = r
		if !reflect.DeepEqual(r.spec, &e.spec) {
			wg.Go(func() { errs[i] = r.update(ctx, catalog, &e) }) // together, because a first check may take its timeout
		}
	}
	wg.Wait()
	first := cmp.Or(errs...)
	for _, key := range slices.Sorted(maps.Keys(current)) {
		if _, stays := wanted[key]; stays {
			continue
		}
		if r := current[key]; r.registration != nil {
			if err := r.registration.Close(ctx); err != nil {
				r.spec, first = nil, cmp.Or(first, err)
				continue
			}
		}
		delete(current, key)
	}
	return first
}

func (r *registered) update(ctx context.Context, catalog *service.Catalog, e *entry) error {
	register := catalog.Register
	if r.registration != nil {
		register = r.registration.Replace
	}
	next, err := register(ctx, e.instance, e.probes()...)
	if err != nil {
		r.spec = nil
		return fmt.Errorf("line %d: %w", e.line, err)
	}
	r.registration, r.spec = next, &e.spec
	return nil
}

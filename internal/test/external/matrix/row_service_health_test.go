package matrix

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
)

func init() {
	row(feature{
		name:     "service_health",
		whenFull: goesOn,
		packages: []string{"node/service"},
		workload: useHealth,
		detail:   true,
		grants:   []node.Role{{Write: []string{"app-"}, Kinds: []node.Kind{node.KindService}}},
		promises: promises{
			"verdict": "Callers learn that a check fails once the earlier writes of its node are done.",
		},
	})
	row(feature{
		name:     "service_drains",
		whenFull: goesOn,
		packages: []string{"node/service"},
		workload: useDrain,
		detail:   true,
		grants:   []node.Role{{Write: []string{"app-"}, Kinds: []node.Kind{node.KindService}}},
		promises: promises{
			"drain": "An instance that is registered can be drained, so that a restart loses no request.",
		},
	})
}

// offer registers one instance in a new catalogue.
func offer(p *process, name string, checks ...service.Check) (*service.Catalog, *service.Registration, error) {
	catalog := service.Open(p.Node, service.Config{Logger: slog.New(slog.DiscardHandler)})
	reg, err := catalog.Register(p.ctx, service.Instance{Name: name, Addr: ":8080", Tags: []string{p.Name()}}, checks...)
	if err != nil {
		return nil, nil, errors.Join(err, catalog.Close())
	}
	p.atExit(func() { _ = catalog.Close() }) // the node is closed, so nothing can be deregistered
	return catalog, reg, nil
}

func useHealth(name string) program {
	name = strings.ReplaceAll(name, "/", "-")
	return func(p *process) (step, error) {
		check, beat := service.TTL(time.Hour)
		beat(nil)
		catalog, _, err := offer(p, name, check)
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, c *call) error {
			if err := pause(ctx, workTime); err != nil {
				return err
			}
			beat(errors.New("the database is down"))
			defer beat(nil)
			if _, err := p.KV("app/").Delete(ctx, "absent"); err != nil { // waits behind the same writes as the verdict
				return err
			}
			err := poll(time.Now().Add(8*time.Second), func() error {
				own, err := catalog.Lookup(ctx, name, service.Tag(p.Name()))
				return want(err != nil || len(own) == 0, "healthy 8 s after its check failed: %+v", own)
			})
			c.check("verdict", err == nil || c.mayRepeat(), "%v", err)
			return err
		}, nil
	}
}

func useDrain(name string) program {
	name = strings.ReplaceAll(name, "/", "-")
	return func(p *process) (step, error) {
		_, reg, err := offer(p, name)
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, c *call) error {
			err := reg.Drain(ctx, "maintenance")
			c.check("drain", !isAny(err, refusals), "%v", err)
			return cmp.Or(err, reg.Undrain(ctx))
		}, nil
	}
}

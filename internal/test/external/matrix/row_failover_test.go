package matrix

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
)

func init() {
	row(feature{
		name:     "failover",
		whenFull: goesOn,
		packages: []string{"node/service", "node/site"},
		workload: useFailover,
		twoSites: true,
		grants:   []node.Role{{Read: []string{"app-"}, Kinds: []node.Kind{node.KindService}, Sites: []string{"far"}}},
		promises: promises{
			"wan-address": "Without an instance at home, Pick uses another site's at its WANAddr.",
		},
	})
}

func useFailover(name string) program {
	const wanAddr = "127.0.1.1:443"
	name = strings.ReplaceAll(name, "/", "-")
	return func(p *process) (step, error) {
		quiet := slog.New(slog.DiscardHandler)
		far := service.Open(p.remote(), service.Config{Logger: quiet})
		home := service.Open(p.Node, service.Config{Site: "home", Failover: p.boot.sites().Nearest(), Logger: quiet})
		p.atExit(func() { _, _ = far.Close(), home.Close() }) // their nodes may be closed
		if _, err := far.Register(p.ctx, service.Instance{Name: name, Addr: fmt.Sprint(":", 10000+p.stamp()), WANAddr: wanAddr}); err != nil {
			return nil, err
		}
		return func(ctx context.Context, c *call) error {
			in, done, err := home.Pick(ctx, name)
			if err != nil {
				return cmp.Or(except(err, service.ErrNoInstance), want(false, "%v", err))
			}
			done(nil)
			c.check("wan-address", in.Site == "far" && in.Addr == wanAddr, "%+v", in)
			return nil
		}, nil
	}
}

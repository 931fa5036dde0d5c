package matrix

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	siteRow(feature{name: "site_queues", whenFull: goesOn, promises: promises{
		"once-key": "A Submit that repeats a OnceKey returns the same ID.",
		"result":   "Wait returns the result of a task in another site.",
	}}, relayTasks)
	siteRow(feature{name: "mirror_edits", whenFull: waits, promises: promises{
		"equal":   "The copy becomes equal to the source, with its deletions and expired keys.",
		"forward": "The copy never goes back.",
	}}, mirrorEdits)
	row(feature{
		name:     "gateways",
		whenFull: updates,
		packages: []string{"node/site"},
		workload: useOwnGateway,
		detail:   true,
		grants:   []node.Role{{Admin: true}},
		promises: promises{
			"export": "A call outside the Export fails with ErrNotExported.",
		},
	})
}

// siteRow adds a row whose workload calls the second site.
func siteRow(f feature, workload func(name string) program) {
	f.packages, f.twoSites, f.detail = []string{"node/site"}, true, true
	f.grants = []node.Role{
		{Write: []string{"app/"}, Sites: []string{"far"}},
		{Read: []string{site.MirrorPrefix}, Kinds: []node.Kind{node.KindKey, node.KindElection}},
	}
	f.workload = workload
	row(f)
}

func relayTasks(name string) program {
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.site("far"), name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		p.loop(func(ctx context.Context) error {
			there, err := workqueue.Open[string](p.remote(), name, workqueue.Config{})
			if err == nil {
				err = there.Handle(ctx, func(_ context.Context, t *workqueue.Task[string]) error { return t.SetResult(t.Payload) }, workqueue.Workers{N: 1})
			}
			return except(err, consensus.ErrClosed)
		})
		return func(ctx context.Context, c *call) error {
			id, err := q.Submit(ctx, c.id, workqueue.OnceKey(name+c.id))
			if err != nil {
				return err
			}
			again, err := q.Submit(ctx, c.id, workqueue.OnceKey(name+c.id))
			if err != nil {
				return err
			}
			c.check("once-key", again == id, "%s after %s", again, id)
			id, err = q.Submit(ctx, c.id, workqueue.After(id), workqueue.Delay(workTime))
			if err != nil {
				return err
			}
			result, err := waitFor(ctx, c, q, id)
			var echo string
			c.check("result", err != nil || result.Into(&echo) == nil && echo == c.id, "%+v", result)
			return err
		}, nil
	}
}

func mirrorEdits(name string) program {
	from, to := name+"/source/", name+"/copy/"
	var changed atomic.Bool
	return func(p *process) (step, error) {
		p.loop(func(ctx context.Context) error {
			err := p.site("far").Mirror(ctx, from, to)
			if errors.Is(err, site.ErrSiteChanged) {
				changed.Store(true)
			}
			return err
		})
		previous, newest := "none", int64(0)
		return func(ctx context.Context, c *call) error {
			_, err := p.remote().KV(from).Txn(ctx, func(tx *kv.Tx) error {
				tx.Put(p.Name(), []byte(c.id))
				tx.Put("kept/"+c.id, nil)
				tx.Put("brief/"+c.id, nil, kv.TTL(time.Second))
				tx.Put("latest/"+c.id, nil)
				tx.Delete("latest/" + previous)
				return nil
			})
			if err != nil {
				return cmp.Or(except(err, consensus.ErrClosed), errNotYet)
			}
			previous = c.id
			c.eventually("equal", func(ctx context.Context, n *node.Node) error {
				original, sourceErr := contents(ctx, p.remote().KV(from))
				copied, err := contents(ctx, n.KV(to))
				return cmp.Or(sourceErr, err, want(maps.Equal(original, copied) || changed.Load(), "source %v, copy %v", original, copied))
			})
			e, err := p.KV(to).Get(ctx, p.Name())
			if err != nil {
				return cmp.Or(except(err, kv.ErrNotFound), errNotYet)
			}
			stamp, err := strconv.ParseInt(string(e.Value), 10, 64)
			c.check("forward", stamp >= newest || c.rolledBack(0, c.stamp()), "%d follows %d", stamp, newest)
			newest = stamp
			return err
		}, nil
	}
}

func contents(ctx context.Context, store *kv.KV) (map[string]string, error) {
	all := map[string]string{}
	for e, err := range store.Scan(ctx, "") {
		if err != nil {
			return nil, err
		}
		all[e.Key] = string(e.Value)
	}
	return all, nil
}

// useOwnGateway makes both application nodes gateways, and calls their own site through them.
func useOwnGateway(name string) program {
	return func(p *process) (step, error) {
		if strings.HasSuffix(name, "/000") { // a node runs one gateway
			cfg := site.Config{
				Site: "home", Listen: strings.Replace(p.Addr(), ":7946", ":7947", 1), Secret: "gateways, in memory only",
				Export: site.Export{Write: []string{"app/"}},
			}
			p.serve(func(ctx context.Context) error { return site.Serve(ctx, p.Node, cfg) })
		}
		return func(ctx context.Context, c *call) error {
			store := p.site("home").KV("")
			if _, err := store.Put(ctx, name, nil); err != nil {
				return err
			}
			_, err := store.Put(ctx, "private", nil)
			c.check("export", err != nil, "a private key was written")
			return except(err, site.ErrNotExported)
		}, nil
	}
}

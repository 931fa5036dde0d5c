package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
	catalog "github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/node/ui"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// diagnosed returns the findings of the doctor on n, one a line.
func diagnosed(t *testing.T, n *node.Node) (text string) {
	d := doctor.New(n)
	s, err := d.Survey(t.Context())
	require.NoError(t, err)
	findings, err := d.Examine(t.Context(), s)
	require.NoError(t, err)
	for _, f := range findings {
		text += fmt.Sprintf("%s %s: %s %s\n", f.Severity, f.Check, f.Problem, f.Action)
	}
	return text
}

func overviewOf(dashboard http.Handler) string {
	w := httptest.NewRecorder()
	dashboard.ServeHTTP(w, localRequest(context.Background(), ui.Link("/_clatter/api/overview")))
	return w.Body.String()
}

func TestDoctorTellsARefusedNodeFromADeadOne(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		corp, other := newAuthority(t), newAuthority(t)
		c := nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.PeerName, cfg.TLS = commonName, corp.certify(t, cfg.Name) }))
		var right node.Config
		c.Reconfigure(2, func(cfg *node.Config) { right = *cfg })
		for differs, change := range map[string]func(*node.Config){
			"has a different secret":  func(cfg *node.Config) { cfg.Secret = "fedcba9876543210fedcba9876543210" },
			"its cluster name is not": func(cfg *node.Config) { cfg.Cluster = "another" },
			"TLS certificates":        func(cfg *node.Config) { cfg.TLS = other.certify(t, cfg.Name) },
		} {
			c.Crash(2)
			time.Sleep(10 * time.Second)
			require.Regexp(t, `^warning voter_down: .*\n$`, diagnosed(t, c.Node(0)))

			c.Reconfigure(2, change)
			require.NoError(t, c.Begin(ctx, 2))
			require.Regexp(t, `^warning refused: .*`+differs+`.*\n$`, diagnosed(t, c.Node(0)))
			inside := diagnosed(t, c.Node(2))
			require.Regexp(t, `^error refused: .*`+differs, inside)
			require.NotRegexp(t, `(?i)recover|voter_down`, inside)

			c.Crash(2)
			c.Reconfigure(2, func(cfg *node.Config) { *cfg = right })
			c.Restart(2)
			time.Sleep(10 * time.Second)
			require.Empty(t, diagnosed(t, c.Node(0)))
		}
	})
}

func TestEveryDashboardShowsAVoterWithAFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := nodetest.New(t, 3)
		full := (c.Index(c.WaitLeader(ctx)) + 1) % 3
		c.Disk(full).Fault(func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite {
				return syscall.ENOSPC
			}
			return nil
		})
		_, err := c.Node((full+1)%3).KV("").Put(ctx, "k", nil)
		require.NoError(t, err)
		time.Sleep(10 * time.Second)
		for i := range 3 {
			page := overviewOf(ui.Handler(c.Node(i), ui.Config{}))
			require.Contains(t, page, `"faults":{"`+c.Node(full).Name()+`":"disk full"}`)
			require.Contains(t, page, `"check":"disk_full"`)
			require.NotContains(t, page, `"check":"quorum"`)
		}
		c.Disk(full).Fault(nil)
		time.Sleep(20 * time.Second)
		require.Empty(t, diagnosed(t, c.Node(0)))
	})
}

func TestDoctorsAdviceEndsAStuckSagaAndAServiceOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		var log logtest.Buffer
		n := nodetest.New(t, 1, loggingTo(&log)).Node(0)
		var fixed atomic.Bool
		attempt := func() error {
			if fixed.Load() {
				return nil
			}
			return errors.New("card 4711 is blocked")
		}
		orders, err := saga.Open(n, "orders", saga.Config{}, saga.Step[int]{Name: "pay", Final: true, Attempts: 1,
			Do: func(context.Context, saga.Call, *int) error { return attempt() }})
		require.NoError(t, err)
		require.NoError(t, orders.Start(ctx, "o1", 1))
		require.Contains(t, diagnosed(t, n), "saga_no_worker")
		go func() { _ = orders.Handle(ctx, workqueue.Workers{N: 1}) }()
		check, beat := catalog.TTL(time.Hour)
		beat(attempt())
		_, err = catalog.Open(n, catalog.Config{Logger: slog.New(slog.DiscardHandler)}).Register(ctx, catalog.Instance{Name: "shop", Addr: "127.0.0.1:25000"}, check)
		require.NoError(t, err)
		time.Sleep(10 * time.Second)
		found := diagnosed(t, n)
		require.Regexp(t, `saga_stuck: .*clatter sagas redrive`, found)
		require.Regexp(t, `service_down: .*card 4711`, found)
		require.NotContains(t, found, "tasks redrive")
		page := overviewOf(ui.Handler(n, ui.Config{}))
		require.Contains(t, page, "service_down")
		require.NotContains(t, page, "card 4711")

		fixed.Store(true)
		beat(attempt())
		require.NoError(t, saga.Inspect(n).Redrive(ctx, "orders", "o1"))
		time.Sleep(30 * time.Second)
		require.Regexp(t, `^note redundancy: .*\n$`, diagnosed(t, n))
		require.Equal(t, 1, log.Count("operator command"), log.String())
	})
}

// lockedDatabase has at most one prepared branch, which it can finish only once it is writable.
type lockedDatabase struct {
	writable atomic.Bool
	branch   atomic.Pointer[twophase.ID]
}

func (d *lockedDatabase) Commit(context.Context, twophase.ID) error {
	if !d.writable.Load() {
		return errors.New("read-only")
	}
	d.branch.Store(nil)
	return nil
}

func (d *lockedDatabase) Rollback(ctx context.Context, id twophase.ID) error {
	return d.Commit(ctx, id)
}

func (d *lockedDatabase) Prepared(context.Context) ([]twophase.ID, error) {
	if id := d.branch.Load(); id != nil {
		return []twophase.ID{*id}, nil
	}
	return nil, nil
}

func TestDoctorsAdviceFinishesABranchInDoubt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		n, db := nodetest.New(t, 1).Node(0), &lockedDatabase{}
		pay, err := twophase.Open(n, "pay", map[string]twophase.Participant{"orders": db}, twophase.Config{})
		require.NoError(t, err)
		require.ErrorIs(t, pay.Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
			return tx.Prepare(ctx, "orders", func(_ context.Context, id twophase.ID) error { db.branch.Store(&id); return nil })
		}), twophase.ErrPending)
		require.Contains(t, diagnosed(t, n), "warning twophase_no_recoverer")
		go func() { _ = pay.Run(ctx) }()
		time.Sleep(time.Minute)
		require.Regexp(t, "twophase_in_doubt: .*read-only", diagnosed(t, n))
		db.writable.Store(true)
		time.Sleep(time.Minute)
		require.NotContains(t, diagnosed(t, n), "twophase")
	})
}

func TestDoctorReportsACutBetweenSitesUntilItHeals(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		f := sitetest.New(t)
		fra, nyc := f.Add("fra", 1, 1, site.Export{}), f.Add("nyc", 1, 1, sitetest.Everything)
		remote := fra.Sites(0).At("nyc")
		go func() { _ = remote.Mirror(ctx, "config/", "copy/") }()
		time.Sleep(10 * time.Second)
		f.Cut(fra.Cluster, nyc.Cluster)
		time.Sleep(20 * time.Second)
		require.Regexp(t, `site_unreachable: .*\n.*mirror_stale`, diagnosed(t, fra.Node(0)))
		f.Heal()
		time.Sleep(time.Minute)
		require.Regexp(t, `^note redundancy: .*\n$`, diagnosed(t, fra.Node(0)))
	})
}

package nodetest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	discovery "github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/shard"
)

var everyFullSite = flag.Bool("fullsite.all", false, "run every case of TestAFullSiteKeepsServing")

// The checks share one cluster, because filling it is the expensive part.
func TestAFullSiteKeepsServing(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, tc := range map[string]struct {
		mib              int
		exhaust, lowered bool
	}{
		"accepted work":   {mib: 40},
		"reserve used up": {mib: 40, exhaust: true},
		"lowered limit":   {mib: 58, lowered: true},
	} {
		t.Run(name, func(t *testing.T) {
			if !tc.exhaust && !*everyFullSite {
				t.Skip("filling a site is slow, so only the case with a used-up reserve runs without -fullsite.all")
			}
			synctest.Test(t, func(t *testing.T) {
				f := newFullSite(t, tc.mib, tc.exhaust)
				f.startApp(1)
				f.startApp(2)
				f.awaitApps(2)

				f.checkFailover()
				f.checkLocksAndLeave()
				f.checkAPIRegistration()
				f.checkOperators()
				if tc.exhaust || tc.lowered {
					f.checkShardDataIsRefused()
				}
				f.checkRegistrationsEnd()
				f.checkGatewayRestart()
				f.checkBackups(tc.lowered)
			})
		})
	}
}

func (f *fullSite) checkFailover() {
	f.Crash(2)
	f.awaitApps(1)
	f.Restart(2)
	f.startApp(2)
	f.awaitApps(2)

	f.Isolate(1)
	f.awaitApps(1)
	f.Heal()
	f.awaitApps(2)
}

func (f *fullSite) checkLocksAndLeave() {
	take := func(i int) {
		_, err := f.Node(i).Mutex("app/lock").Lock(f.ctx())
		require.NoError(f.t, err)
		_, err = f.Node(i).Election("app/leader").Campaign(f.ctx(), []byte("address"))
		require.NoError(f.t, err)
	}
	take(2)
	require.NoError(f.t, f.Node(2).Leave(f.ctx()))
	f.awaitApps(1)
	take(1)

	f.Restart(2)
	f.startApp(2)
	f.awaitApps(2)
}

func (f *fullSite) checkAPIRegistration() {
	h, err := api.New(f.Node(0), api.Config{Authenticate: func(*http.Request) (string, error) { return "n1", nil }})
	require.NoError(f.t, err)
	post := func(method, body string) []byte {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(f.ctx(), http.MethodPost, api.Path+method, strings.NewReader(body))
		r.RemoteAddr = "127.0.0.1:1"
		r.Header.Set("Content-Type", "application/json")
		h.ServeHTTP(w, r)
		require.Equal(f.t, http.StatusOK, w.Code, "%s: %s", method, w.Body)
		return w.Body.Bytes()
	}

	var opened struct{ Session string }
	require.NoError(f.t, json.Unmarshal(post("OpenSession", `{}`), &opened))
	post("RegisterService", fmt.Sprintf(`{"session":%q,"name":"app-python","addr":"127.0.0.1:3","requestId":"first"}`, opened.Session))
	f.awaitRecords("app-python", 1)
	post("CloseSession", fmt.Sprintf(`{"session":%q}`, opened.Session))
	f.awaitRecords("app-python", 0)
}

func (f *fullSite) checkOperators() {
	t, g, catalog := f.t, f.group(0), f.catalog(0)
	require.NoError(t, g.Move(f.ctx(), "0", "n2"))
	require.NoError(t, g.Pin(f.ctx(), "1", "n1"))
	require.NoError(t, g.Drain(f.ctx(), "n2"))
	f.awaitOwners(1)
	require.NoError(t, g.Undrain(f.ctx(), "n2"))
	f.awaitOwners(2)

	require.NoError(t, catalog.Drain(f.ctx(), "app-orders", "127.0.0.1:2", "maintenance"))
	healthy, err := catalog.Lookup(f.ctx(), "app-orders")
	require.NoError(t, err)
	require.Len(t, healthy, 1)
	require.NoError(t, catalog.Undrain(f.ctx(), "app-orders", "127.0.0.1:2"))

	campaigns, admin := f.queue("campaigns"), f.Node(0).Admin()
	require.NoError(t, campaigns.Pause(f.ctx()))
	require.NoError(t, campaigns.Resume(f.ctx()))
	require.NoError(t, admin.SetLimit(f.ctx(), node.LimitIdleNames, 20_000))
	info, err := f.Node(0).Mutex("app/lock").Info(f.ctx())
	require.NoError(t, err)
	require.NoError(t, admin.CloseSession(f.ctx(), info.Holders[0].Session, "it hangs"))
}

func (f *fullSite) checkShardDataIsRefused() {
	g, err := shard.Open(f.Node(0), "data", shard.Config{Count: 1})
	require.NoError(f.t, err)
	defer g.Close()

	ctx, stop := context.WithCancel(f.ctx())
	defer stop()
	var checkpoint error
	require.NoError(f.t, g.Run(ctx, func(ctx context.Context, s *shard.Shard) error {
		checkpoint = s.Checkpoint(ctx, []byte("offset"))
		stop()
		return nil
	}))
	f.requireRefusal(checkpoint)
	f.requireRefusal(g.Define(f.ctx(), shard.Definition{Name: "0", Weight: 2}))

	require.NoError(f.t, g.Resize(f.ctx(), 2))
}

// checkRegistrationsEnd uses up the room of services, which must leave that of shard groups.
func (f *fullSite) checkRegistrationsEnd() {
	catalog := f.catalog(0)
	total := f.untilRefused(2000, func(size int) error {
		in := discovery.Instance{Name: fmt.Sprint("flood-", f.names), Addr: "127.0.0.1:4", Meta: map[string]string{"note": strings.Repeat("x", size)}}
		_, err := catalog.Register(f.ctx(), in)
		return err
	})
	require.Greater(f.t, total, 256<<10)
	require.Less(f.t, total, 512<<10)

	require.NoError(f.t, f.group(0).Pin(f.ctx(), "2", "n1"))
	require.NoError(f.t, catalog.Close())
}

func (f *fullSite) checkGatewayRestart() {
	f.restartVoter()
	f.awaitRecords(site.GatewayService, 0)
	f.StartGateway(0)
	f.awaitRecords(site.GatewayService, 1)
	f.awaitApps(2)

	home := f.far.Sites(0).At("home")
	require.NoError(f.t, home.Mutex("deploy").Do(f.ctx(), func(context.Context, *lock.Hold) error { return nil }))
	_, err := home.KV("").Put(f.ctx(), "new", []byte("value"))
	f.requireRefusal(err)
}

// checkBackups restores an automatic backup. One that is larger than the limit needs a higher limit first.
func (f *fullSite) checkBackups(exceedsLimit bool) {
	t, admin := f.t, f.Node(0).Admin()
	require.NoError(t, admin.Snapshot(f.ctx(), io.Discard))
	var newest string
	f.await("an automatic backup", func() bool {
		report, err := admin.Report(f.ctx())
		require.NoError(t, err)
		newest = report.Backups.Newest
		return newest != ""
	})
	saved, err := os.ReadFile(filepath.Join(f.backups, newest))
	require.NoError(t, err)

	if exceedsLimit {
		f.requireRefusal(admin.Restore(f.ctx(), bytes.NewReader(saved)))
		require.NoError(t, admin.SetLimit(f.ctx(), node.LimitMemoryBytes, 80<<20))
	}
	require.NoError(t, admin.Restore(f.ctx(), bytes.NewReader(saved)))
	f.acceptWork()
	f.fill(512 << 10)
	f.awaitApps(2)
	f.awaitRecords(site.GatewayService, 1)

	_, err = f.queue("campaigns").CancelAll(f.ctx(), workqueue.Filter{States: []string{"ready", "scheduled", "retry", "waiting", "running"}}, "not needed")
	require.NoError(t, err)
}

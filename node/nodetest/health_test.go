package nodetest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// healthSettle is the time that every node has to report a fault, or its end.
const healthSettle = 8 * time.Second

// healthRig is a cluster with one node of every kind. Voters are not replaced.
type healthRig struct {
	*nodetest.Cluster
	t *testing.T

	leader, follower, other int // the voters
	standby, client         int
	stopped                 int // a standby whose replica has stopped
}

func newHealthRig(t *testing.T) *healthRig {
	c := nodetest.New(t, 6, nodetest.Configure(expect3), nodetest.Configure(func(i int, cfg *node.Config) {
		cfg.NonVoter, cfg.ReplaceAfter = i == 5, time.Hour
	}))
	warm(t, c, 2, 0, 1, 2, 3, 4, 5)
	lead := c.Index(c.WaitLeader(t.Context()))
	r := &healthRig{Cluster: c, t: t, leader: lead, follower: (lead + 1) % 3, other: (lead + 2) % 3, standby: 3, stopped: 4, client: 5}
	r.onSync(r.stopped, func() error { return syscall.EIO })
	return r
}

// onSync makes every sync of a node's disk call fault, and causes one.
func (r *healthRig) onSync(i int, fault func() error) {
	r.Disk(i).Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			return fault()
		}
		return nil
	})
	put(r.t, r.Node(r.client), "k", "v")
}

func (r *healthRig) hangDisk(i int) (release func()) {
	hung := make(chan struct{})
	release = sync.OnceFunc(func() { close(hung) })
	r.t.Cleanup(release)
	r.onSync(i, func() error { <-hung; return nil })
	return release
}

func (r *healthRig) crash(which ...int) (restart func()) {
	r.Crash(which...)
	return func() { r.Restart(which...) }
}

func (r *healthRig) serve(i int, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r.Node(i).Handler().ServeHTTP(w, httptest.NewRequestWithContext(r.t.Context(), http.MethodGet, path, nil))
	return w
}

// healthWant is the truth about a cluster.
type healthWant struct {
	tolerates int
	cutOff    []int // nodes that reach no quorum
	lagging   []int // nodes whose calls work, but whose replica does not follow the log
	failed    []int // nodes whose replica has stopped, besides healthRig.stopped
}

// check compares the status, report, metrics and probes of every running node with want.
func (r *healthRig) check(want healthWant) {
	t := r.t
	t.Helper()
	var leader node.Status
	for i := range 6 {
		if n := r.Node(i); n != nil && status(t, n).Leader == n.Name() {
			require.Empty(t, leader.Leader, "%s claims to lead as well", n.Name())
			leader = status(t, n)
		}
	}
	for i := range 6 {
		if r.Node(i) == nil {
			continue
		}
		name, served := r.Node(i).Name(), !slices.Contains(want.cutOff, i)
		failed := i == r.stopped || slices.Contains(want.failed, i)
		var report node.Report
		require.NoError(t, json.Unmarshal(r.serve(i, "/report").Body.Bytes(), &report), name)
		tolerates := 0
		if served {
			tolerates = want.tolerates
		}
		for _, s := range []node.Status{status(t, r.Node(i)), report.Raft} {
			require.Equal(t, served, s.Leader != "", "%s reports the leader %q", name, s.Leader)
			require.Equal(t, tolerates, s.Tolerates, name)
			require.ElementsMatch(t, []string{"n0", "n1", "n2"}, s.Voters, name)
			require.NotZero(t, s.Term, name)
			if served {
				require.Equal(t, leader.Leader, s.Leader, name)
				require.Equal(t, leader.Term, s.Term, name)
			}
			if s.Leader != name {
				require.Empty(t, s.Lag, name)
			}
		}
		require.Equal(t, failed, report.Err != "", name)
		require.Equal(t, served, report.State != nil && !report.State.Stale, "%s has a current state", name)

		metrics := r.serve(i, "/metrics").Body.String()
		require.Contains(t, metrics, fmt.Sprintf("\nclatter_raft_tolerates %d\n", tolerates), name)
		for metric, is := range map[string]bool{
			"clatter_raft_leader_known": served, "clatter_raft_leads": name == leader.Leader,
			"clatter_state_stale": !served, "clatter_raft_replica_failed": failed,
		} {
			require.Contains(t, metrics, "\n"+metric+map[bool]string{true: " 1\n", false: " 0\n"}[is], name)
		}
		require.Equal(t, http.StatusOK, r.serve(i, "/livez").Code, name)
		ready := r.serve(i, "/readyz")
		require.Equal(t, served && !failed && !slices.Contains(want.lagging, i), ready.Code == http.StatusOK, "%s: %s", name, ready.Body)
		require.NotContains(t, ready.Body.String(), "nothing has happened", "%s gives no reason", name)
	}
}

func TestHealthSignalsAreTrueOnEveryKindOfNode(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	all := []int{0, 1, 2, 3, 4, 5}
	for name, fault := range map[string]func(r *healthRig) (want healthWant, repair func()){
		"all voters crash": func(r *healthRig) (healthWant, func()) {
			return healthWant{cutOff: all}, r.crash(0, 1, 2)
		},
		"only the leader is left": func(r *healthRig) (healthWant, func()) {
			return healthWant{cutOff: all}, r.crash(r.follower, r.other)
		},
		"only a follower is left": func(r *healthRig) (healthWant, func()) {
			return healthWant{cutOff: all}, r.crash(r.leader, r.other)
		},
		"a follower crashes": func(r *healthRig) (healthWant, func()) {
			return healthWant{}, r.crash(r.follower)
		},
		"the leader is isolated": func(r *healthRig) (healthWant, func()) {
			r.Isolate(r.leader)
			return healthWant{cutOff: []int{r.leader}}, r.Heal
		},
		"a follower is isolated": func(r *healthRig) (healthWant, func()) {
			r.Isolate(r.follower)
			return healthWant{cutOff: []int{r.follower}}, r.Heal
		},
		"the nodes without a vote are cut off": func(r *healthRig) (healthWant, func()) {
			r.Partition(all[:3], all[3:])
			return healthWant{tolerates: 1, cutOff: all[3:]}, r.Heal
		},
		"the nodes without a vote hear but are not heard": func(r *healthRig) (healthWant, func()) {
			for _, from := range all[3:] {
				for _, to := range all[:3] {
					r.OneWay(from, to)
				}
			}
			return healthWant{tolerates: 1, cutOff: all[3:]}, r.Heal
		},
		"the leader is in the minority with the nodes without a vote": func(r *healthRig) (healthWant, func()) {
			minority := []int{r.leader, r.standby, r.stopped, r.client}
			r.Partition(minority, []int{r.follower, r.other})
			return healthWant{cutOff: minority}, r.Heal
		},
		"the leader is reached only through a follower": func(r *healthRig) (healthWant, func()) {
			r.Partition([]int{r.leader}, []int{r.follower, r.standby, r.stopped, r.client})
			time.Sleep(10 * time.Second) // an idle replica looks for a relay when its connection times out
			return healthWant{lagging: []int{r.follower, r.standby}}, r.Heal
		},
		"the disk of the leader hangs": func(r *healthRig) (healthWant, func()) {
			return healthWant{lagging: []int{r.leader}}, r.hangDisk(r.leader)
		},
		"the disk of a follower hangs": func(r *healthRig) (healthWant, func()) {
			return healthWant{lagging: []int{r.follower}}, r.hangDisk(r.follower)
		},
		"the replica of the leader stops": func(r *healthRig) (healthWant, func()) {
			r.onSync(r.leader, func() error { return syscall.EIO })
			return healthWant{failed: []int{r.leader}}, func() {
				r.Kill(r.leader)
				r.Disk(r.leader).Crash()
				r.Disk(r.leader).Fault(nil)
				r.Restart(r.leader)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newHealthRig(t)
				t.Cleanup(func() { r.Kill(r.stopped) })
				want, repair := fault(r)
				time.Sleep(healthSettle)
				r.check(want)
				repair()
				time.Sleep(2 * healthSettle)
				r.check(healthWant{tolerates: 1})
			})
		})
	}
}

//go:build procedures

package webtest

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

var (
	duration  = flag.Duration("web.duration", time.Minute, "how long the clients send requests; at least a minute")
	firstPort = flag.Int("web.port", 22000, "the first of six ports on 127.0.0.1")
)

const (
	processes    = 3
	recoveryTime = 5 * time.Second
	downTime     = 2 * time.Second
)

func nodeAddr(i int) string { return fmt.Sprint("127.0.0.1:", *firstPort+i) }
func httpAddr(i int) string { return fmt.Sprint("127.0.0.1:", *firstPort+processes+i) }

// A rig runs the processes of the service.
type rig struct {
	load
	t       *testing.T
	dir     string
	current [processes]*process
	all     []*process
	kills   []time.Duration
}

// A process is one start of a node.
type process struct {
	*proc.Process
	name    string
	samples []usage // one for each second
}

func TestAServiceOutlastsDisconnectsAndLeaderKills(t *testing.T) {
	require.GreaterOrEqual(t, *duration, time.Minute, "-web.duration")
	r := &rig{t: t, dir: t.TempDir()}
	require.NoError(t, os.WriteFile(filepath.Join(r.dir, "secret"), []byte("the secret of the web test"), 0o600))
	for i := range processes {
		r.launch(i)
	}
	for _, p := range r.current {
		require.NoError(t, p.Await(readyLine))
	}

	r.start = time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), *duration)
	var traffic sync.WaitGroup
	defer traffic.Wait()
	defer cancel()
	traffic.Go(func() { r.run(ctx) })

	every(ctx, time.Second, time.Second, func() {
		leader := r.sample()
		nextKill := *duration * time.Duration(len(r.kills)+1) / 3
		if len(r.kills) < 2 && r.now() > nextKill && leader >= 0 {
			r.restart(leader)
		}
	})
	traffic.Wait()

	t.Logf("%d requests stayed and %d were abandoned; the leader was killed after %v", len(r.results), r.abandoned, r.kills)
	require.Len(t, r.kills, 2)
	r.checkRefusals()
	r.checkFailures()
	r.checkLatency()
	r.checkMemory()
}

func (r *rig) launch(i int) {
	self, err := os.Executable()
	require.NoError(r.t, err)

	name := fmt.Sprint("web-", i)
	cmd := exec.Command(self, "-web.serve", httpAddr(i))
	cmd.Dir = r.dir
	cmd.Env = []string{
		"GOMAXPROCS=1", "CLATTER_CLUSTER=web", "CLATTER_SECRET_FILE=secret", "CLATTER_EXPECT=3",
		"CLATTER_NAME=" + name, "CLATTER_DIR=" + name, "CLATTER_LISTEN=" + nodeAddr(i),
		"CLATTER_JOIN=" + nodeAddr(0) + "," + nodeAddr(1) + "," + nodeAddr(2),
	}
	r.current[i] = &process{Process: proc.Start(r.t, cmd), name: name}
	r.all = append(r.all, r.current[i])
}

func (r *rig) restart(i int) {
	r.down[i].Store(true)
	r.kills = append(r.kills, r.now())
	r.current[i].Kill()
	time.Sleep(downTime)

	r.launch(i)
	require.NoError(r.t, r.current[i].Await(readyLine))
	r.down[i].Store(false)
}

// sample records the usage of each process. It returns the leader, or -1.
func (r *rig) sample() (leader int) {
	leader = -1
	for i, p := range r.current {
		body, err := post(http.DefaultClient, "http://"+httpAddr(i)+"/usage", time.Minute)
		require.NoError(r.t, err)

		var u usage
		require.NoError(r.t, json.Unmarshal(body, &u))
		p.samples = append(p.samples, u)
		if u.Leads {
			leader = i
		}
	}
	return leader
}

func (r *rig) checkRefusals() {
	for _, p := range r.all {
		if _, rest, found := strings.Cut(p.Stdout.String(), refusalLine); found {
			first, _, _ := strings.Cut(rest, "\n")
			r.t.Errorf("a process refused %d calls, the first with:%s", p.Stdout.Count(refusalLine), first)
		}
	}
}

// checkFailures requires that a request succeeds, unless it overlaps with the recovery from a kill.
func (r *rig) checkFailures() {
	var failed []result
	for _, res := range r.results {
		overlaps := func(kill time.Duration) bool { return res.at+res.took >= kill && res.at < kill+recoveryTime }
		if res.err != nil && !slices.ContainsFunc(r.kills, overlaps) {
			failed = append(failed, res)
		}
	}
	if len(failed) > 0 {
		r.t.Errorf("%d requests failed, the first after %v with: %v", len(failed), failed[0].at, failed[0].err)
	}
}

// checkLatency compares the median of each route after a recovery with that before the kill. The
// margin allows for other work on the machine, and is far below what a backlog causes.
func (r *rig) checkLatency() {
	const window = 3 * time.Second
	for _, kill := range r.kills {
		for _, route := range routes {
			before := r.median(route, kill-window, kill)
			after := r.median(route, kill+recoveryTime, kill+recoveryTime+window)
			r.t.Logf("%-6s takes %v before the kill, and %v from %v after it", route, before, after, recoveryTime)
			assert.Less(r.t, after, 2*before+50*time.Millisecond, "the latency of %s", route)
		}
	}
}

func (r *rig) median(route string, from, to time.Duration) time.Duration {
	var took []time.Duration
	for _, res := range r.results {
		if res.route == route && res.at >= from && res.at < to {
			took = append(took, res.took)
		}
	}
	require.NotEmpty(r.t, took)
	slices.Sort(took)
	return took[len(took)/2].Round(100 * time.Microsecond)
}

// checkMemory compares the last quarter of each process's samples with the second. A leader needs
// more memory than a follower, so the roles are compared separately.
func (r *rig) checkMemory() {
	const leastSamples = 12
	for _, p := range r.all {
		for _, leads := range []bool{false, true} {
			samples := slices.DeleteFunc(slices.Clone(p.samples), func(u usage) bool { return u.Leads != leads })
			n := len(samples)
			if n < leastSamples {
				continue
			}

			before, after := lowest(samples[n/4:n/2]), lowest(samples[3*n/4:])
			r.t.Logf("%s, %d samples: %+v, then %+v", p.name, n, before, after)
			assert.Less(r.t, after.HeapKiB, before.HeapKiB+4<<10, "the live heap of %s, in KiB", p.name)
			assert.Less(r.t, after.Goroutines, before.Goroutines+50, "the goroutines of %s", p.name)
		}
	}
}

// lowest returns the minimum of each figure, because requests in flight come and go, but a leak stays.
func lowest(samples []usage) usage {
	low := samples[0]
	for _, u := range samples {
		low.HeapKiB, low.Goroutines = min(low.HeapKiB, u.HeapKiB), min(low.Goroutines, u.Goroutines)
	}
	return low
}

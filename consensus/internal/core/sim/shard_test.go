package sim

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// sumPrefix begins the line on which a shard reports what its seeds came to.
const sumPrefix = "sum of the shard: "

// spread calls one for n seeds and returns the sum of their counts. Raft has one random source for each
// process, so the seeds are shared among child processes, in parallel with other tests. Each child runs
// the calling test from its start. A single seed runs in this process, so that its trace is visible.
func spread(t *testing.T, n int, one func(t *testing.T, seed uint64) Stats) (sum Stats) {
	shard, shards, count := 0, 0, 0
	if _, err := fmt.Sscanf(os.Getenv("SIM_SHARD"), "%d/%d of %d", &shard, &shards, &count); err == nil {
		runShard(t, count, shard, shards, one)
	}
	if n <= 1 { // a test that takes a fraction of -sim.seeds must run at least one
		sum.add(one(t, *first))
		return sum
	}
	t.Parallel()
	return inChildren(t, *first, n)
}

// inChildren runs the calling test's n seeds in child processes, starting at seed from.
func inChildren(t *testing.T, from uint64, n int) (sum Stats) {
	shards := min(runtime.GOMAXPROCS(0), n)
	var group sync.WaitGroup
	outs, errs := make([][]byte, shards), make([]error, shards)
	for i := range shards {
		group.Go(func() { outs[i], errs[i] = startShard(t.Name(), from, n, i, shards) })
	}
	group.Wait()
	for i, out := range outs {
		require.NoError(t, errs[i], "%s", out)
		at := bytes.Index(out, []byte(sumPrefix))
		require.GreaterOrEqual(t, at, 0, "%s", out)
		line, _, _ := bytes.Cut(out[at+len(sumPrefix):], []byte("\n"))
		var s Stats
		require.NoError(t, json.Unmarshal(line, &s))
		sum.add(s)
	}
	return sum
}

// runShard ends the test: the rest of it is for the process that has all sums.
func runShard(t *testing.T, n, shard, shards int, one func(t *testing.T, seed uint64) Stats) {
	var sum Stats
	for seed := shard; seed < n; seed += shards {
		sum.add(one(t, *first+uint64(seed)))
	}
	line, err := json.Marshal(sum)
	require.NoError(t, err)
	fmt.Printf("%s%s\n", sumPrefix, line)
	t.SkipNow()
}

func startShard(test string, from uint64, n, shard, shards int) ([]byte, error) {
	args := []string{"-test.run=^" + strings.ReplaceAll(test, "/", "$/^") + "$", "-test.timeout=0"}
	flag.Visit(func(f *flag.Flag) {
		if strings.HasPrefix(f.Name, "sim.") || f.Name == "test.short" {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	args = append(args, fmt.Sprint("-sim.seed=", from))
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), fmt.Sprintf("SIM_SHARD=%d/%d of %d", shard, shards, n), "GOMAXPROCS=1")
	return cmd.CombinedOutput()
}

// add adds every count of o.
func (s *Stats) add(o Stats) {
	counts(reflect.ValueOf(s).Elem(), reflect.ValueOf(o), "", func(_ string, to, from reflect.Value) { to.SetInt(to.Int() + from.Int()) })
}

// counts visits every count of two Stats by its path.
func counts(to, from reflect.Value, path string, visit func(path string, to, from reflect.Value)) {
	switch to.Kind() {
	case reflect.Struct:
		for i := range to.NumField() {
			counts(to.Field(i), from.Field(i), path+"."+to.Type().Field(i).Name, visit)
		}
	case reflect.Array:
		for i := range to.Len() {
			counts(to.Index(i), from.Index(i), fmt.Sprint(path, "[", i, "]"), visit)
		}
	default:
		visit(path, to, from)
	}
}

// requireEach fails if some kind of event hardly occurs. A few kinds occur only a few times in 100 seeds,
// so the sweep continues for up to 400 seeds rather than depend on which seeds have them.
func (s *Stats) requireEach(t *testing.T) {
	const more = 25
	for done := *seeds; done < 400 && len(s.scarce()) > 0; done += more {
		t.Logf("too few after %d seeds: %v", done, s.scarce())
		s.add(inChildren(t, *first+uint64(done), more))
	}
	require.Empty(t, s.scarce(), "these events hardly occur")
}

// scarce returns the counts that are below their minimum.
func (s *Stats) scarce() (paths []string) {
	v := reflect.ValueOf(s).Elem()
	counts(v, v, "Stats", func(path string, n, _ reflect.Value) {
		least := int64(5)
		if strings.HasPrefix(path, "Stats.Seats") || strings.HasPrefix(path, fmt.Sprintf("Stats.Traffic[%d]", ofSeats)) {
			least = 0 // only where votes change hands
		}
		if strings.HasPrefix(path, "Stats.Contest") {
			least = 0 // only in contested runs
		}
		if strings.HasPrefix(path, "Stats.Retention") {
			least = 0 // only in runs with retention
		}
		for kind := faultKinds; kind < allFaults; kind++ {
			if path == fmt.Sprintf("Stats.Faults[%d]", kind) {
				least = 0
			}
		}
		switch path {
		case "Stats.Doomed":
			least = 0 // only where they are never mended
		case "Stats.Resumed", "Stats.Overtook", "Stats.Unwanted":
			least = int64(*seeds) / 1000 // a transfer is short, few things happen in it
		case "Stats.Reported", fmt.Sprint("Stats.Faults[", rottenDisk, "]"):
			least = 1 // it costs a node for ever
		case "Stats.Kinds.TurnedAway":
			least = int64(*seeds) / 1000 // somebody must wait for several permits when all but one are taken away
		}
		if n.Int() < least {
			paths = append(paths, path)
		}
	})
	return paths
}

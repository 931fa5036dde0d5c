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

// spread runs one for n seeds, shared out to as many processes as there are
// processors: raft draws from one source per process, and a seed repeats only if
// nobody else draws from it. It returns the sum of what the seeds came to. In each
// process the test that called it begins anew, so that what it does before must be little
// and always the same.
func spread(t *testing.T, n int, one func(t *testing.T, seed uint64) Stats) (sum Stats) {
	shard, shards := 0, 0
	if _, err := fmt.Sscanf(os.Getenv("SIM_SHARD"), "%d/%d", &shard, &shards); err == nil {
		runShard(t, n, shard, shards, one)
	}
	if shards = min(runtime.GOMAXPROCS(0), n); shards <= 1 {
		for seed := range uint64(n) {
			sum.add(one(t, *first+seed))
		}
		return sum
	}
	var group sync.WaitGroup
	outs, errs := make([][]byte, shards), make([]error, shards)
	for i := range shards {
		group.Go(func() { outs[i], errs[i] = startShard(t.Name(), i, shards) })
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

func startShard(test string, shard, shards int) ([]byte, error) {
	args := []string{"-test.run=^" + strings.ReplaceAll(test, "/", "$/^") + "$", "-test.timeout=0"}
	flag.Visit(func(f *flag.Flag) {
		if strings.HasPrefix(f.Name, "sim.") {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	cmd := exec.Command(os.Args[0], args...)
	// A run keeps little alive and throws much away: a larger heap saves a third of
	// the time.
	cmd.Env = append(os.Environ(), fmt.Sprintf("SIM_SHARD=%d/%d", shard, shards), "GOMAXPROCS=1", "GOGC=400")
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

// requireEach refuses runs in which something never happened: what a run does not
// do it does not test. Each count is below that of 100 seeds.
func (s *Stats) requireEach(t *testing.T) {
	v := reflect.ValueOf(s).Elem()
	counts(v, v, "Stats", func(path string, n, _ reflect.Value) {
		least := int64(5)
		if strings.HasPrefix(path, "Stats.Seats") || strings.HasPrefix(path, fmt.Sprintf("Stats.Traffic[%d]", ofSeats)) {
			least = 0 // only where votes change hands
		}
		if strings.HasPrefix(path, "Stats.Contest") {
			least = 0 // only in contested runs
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
		require.GreaterOrEqual(t, n.Int(), least, path)
	})
}

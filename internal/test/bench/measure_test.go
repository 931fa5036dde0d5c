package main

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAWindowCountsWhatEndsInItAndTimesAStallAtItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now().Add(105 * time.Millisecond)
		w := Window{Begin: begin, End: begin.Add(time.Second), Timed: true}
		got, err := w.run(t.Context(), 2, func(_ context.Context, caller, i int) error {
			if time.Sleep(10 * time.Millisecond); caller == 1 && i == 60 {
				time.Sleep(time.Minute)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if longest := slices.Max(got.Latencies); got.Operations != 150 || longest < time.Minute {
			t.Errorf("got %d operations and a longest of %v, want 150 and the stall", got.Operations, longest)
		}
	})
}

func TestP99IsTakenOverTheCallersOfAllProcesses(t *testing.T) {
	fast := Tally{Latencies: slices.Repeat([]time.Duration{1}, 198)}
	for slow, want := range map[int]time.Duration{2: 1, 3: 9} {
		if got := sum([]Tally{{Latencies: slices.Repeat([]time.Duration{9}, slow)}, fast}).p99(); got != want {
			t.Errorf("with %d slow operations: got %v, want %v", slow, got, want)
		}
	}
}

func TestHandoversAreChangesOfTheHolder(t *testing.T) {
	if got, err := countHandovers([]Hold{{1, 1, 2}, {1, 3, 4}, {1, 7, 8}, {2, 5, 6}}); got != 2 || err != nil {
		t.Errorf("got %d, %v, want 2", got, err)
	}
	if _, err := countHandovers([]Hold{{1, 1, 4}, {2, 3, 5}}); err == nil {
		t.Error("overlapping holds were accepted")
	}
}

func TestTheSystemsOfTheREADMEAlternateInAllRounds(t *testing.T) {
	p, err := newPlan("page", "all")
	if err != nil {
		t.Fatal(err)
	}
	for row, want := range map[string]string{
		"durable":      "clatter river asynq asynq river clatter clatter river asynq asynq river clatter clatter river asynq",
		"api/write":    "clatter etcd etcd clatter",
		"lock/async-1": "clatter clatter clatter clatter clatter",
	} {
		var order []string
		for _, j := range p.jobs(5) {
			if slices.Contains(j.Rows, row) {
				order = append(order, j.Peer)
			}
		}
		if got := strings.Join(order, " "); got != want {
			t.Errorf("%s: got %s, want %s", row, got, want)
		}
	}
}

func TestTheREADMEHasOnlyMediansAndTheBenchmarksPageTheDetails(t *testing.T) {
	rec := &record{Processes: true}
	add := func(row, peer string, rate, p99 float64) {
		rec.add(outcome{Row: row, Peer: peer, Round: 1, Time: 3 * time.Second, Results: []result{{peer, "", rate, perSecond}, {peer, p99Part, p99, "ms"}}})
	}
	add("lock/async-1", ours, 600, 2)
	add("lock/1", "etcd", 200, 7)
	add("durable", ours, 900, 4)
	add("durable", "river", 1800, 8)
	rec.add(outcome{Row: "failover", Peer: ours, Round: 1, Results: []result{{ours, "", 300, "ms"}}})
	rec.add(outcome{Row: "failover", Peer: "etcd", Round: 1, Results: []result{{"etcd", "", 900, "ms"}}})
	files, err := render(root, rec)
	if err != nil {
		t.Fatal(err)
	}
	for page, wanted := range map[string][]string{
		"README.md": {
			"| Workload | clatter | etcd | River |",
			"| **600/s** | 200/s |  |",
			"| 900/s |  | **1,800/s** |",
			"| **300 ms** | 900 ms |  |",
			"1 round of 3 s, in which the systems take turns",
		},
		"docs/reference/benchmarks.md": {
			"| 3 processes | 600/s, p99 2 ms | 200/s, p99 7 ms<br>clatter 3.0× |",
			"| 3 processes, 64 workers each | 900/s, p99 4 ms | 1,800/s, p99 8 ms<br>clatter 0.50× |",
			"| 300 ms | 900 ms<br>clatter 3.0× |",
		},
	} {
		for _, want := range wanted {
			if !strings.Contains(files[root+"/"+page], want) {
				t.Errorf("%s lacks %q", page, want)
			}
		}
	}
}

package main

import (
	"os"
	"strings"
	"testing"
)

func TestPagesShowTheSavedResults(t *testing.T) {
	for _, file := range []string{resultsFile, memoryFile} {
		rec, err := loadRecord(file)
		if err != nil {
			t.Fatal(err)
		}
		files, err := render(root, rec)
		if err != nil {
			t.Fatal(err)
		}
		for path, want := range files {
			if got, err := os.ReadFile(path); err != nil || string(got) != want {
				t.Errorf("%s differs from %s (%v): run this program with -redraw", path, file, err)
			}
		}
	}
}

func TestRatiosPairTheResultsOfARound(t *testing.T) {
	for unit, want := range map[string]string{perSecond: "3.0× (2.0–4.0)", "ms": "0.38× (0.25–0.50)"} {
		var rec record
		for i, pair := range [][2]float64{{10, 5}, {7, 1}, {400, 100}} {
			for j, peer := range []string{ours, "etcd"} {
				rec.add(outcome{Row: "r", Peer: peer, Round: i + 1, Results: []result{{Peer: peer, Value: pair[j], Unit: unit}}})
			}
		}
		rec.add(outcome{Row: "r", Peer: "etcd", Round: 2, Failed: true})
		if got := rec.series("r", ours, "").speedup(rec.series("r", "etcd", "")).String(); got != want {
			t.Errorf("in %s: got %s, want %s", unit, got, want)
		}
		if !strings.Contains(rec.describe(), "`r` (etcd)") {
			t.Errorf("the failure is not reported: %s", rec.describe())
		}
	}
}

func TestFiguresKeepThreeDigits(t *testing.T) {
	for value, want := range map[float64]string{0: "0", 2: "2", 0.01234: "0.0123", 9.996: "10.0", 999.6: "1,000", 1234567: "1,230,000"} {
		if got := format(value, ""); got != want {
			t.Errorf("%v: got %s, want %s", value, got, want)
		}
	}
}

func TestAFigureNeedsItsExactBenchmarkAndMetric(t *testing.T) {
	const out = "BenchmarkA/b-Keep-2 \t 1\t 5 tx/s\nBenchmarkA/b-2 \t 1\t 6 plain-tx/s\t 7.5 tx/s\t 8 tx/sec\n"
	if got, err := (figure{benchmark: "A/b", metric: "tx/s"}).find(out); err != nil || got != 7.5 {
		t.Errorf("got %v, %v", got, err)
	}
	if got, err := (figure{benchmark: "A/b-Keep", metric: "plain-tx/s"}).find(out); err == nil {
		t.Errorf("found %v in another line", got)
	}
}

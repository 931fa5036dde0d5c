package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// The memory rows have a file of their own, so that they can be published without measuring the others again.
const (
	resultsFile = "results.json"
	memoryFile  = "memory.json"
)

// record is the raw results of a run.
type record struct {
	Commit, Machine string
	Time            time.Duration     // of one measurement under load
	Processes       bool              `json:",omitempty"` // the members of the systems that are compared were processes of their own
	Versions        map[string]string // of the peers
	Outcomes        []outcome

	file string // in which it is saved
}

// outcome is one round of one row on one system. A row that failed keeps the results that it had by then.
type outcome struct {
	Row, Peer string
	Round     int
	Time      time.Duration `json:",omitempty"` // of its measurement under load
	Failed    bool          `json:",omitempty"`
	Results   []result
}

// result is one measurement. A row can have several parts, and a suite measures several peers.
type result struct {
	Peer  string
	Part  string `json:",omitempty"`
	Value float64
	Unit  string
}

// openRecord returns an empty record, or with resume the saved one.
func openRecord(ctx context.Context, file string, s settings, resume bool) (*record, error) {
	commit, err := command(ctx, "git", "rev-parse", "--short", "HEAD").Output()
	if err != nil {
		return nil, fmt.Errorf("find the commit with git: %w", err)
	}
	now := &record{
		file: file, Commit: strings.TrimSpace(string(commit)), Machine: describeMachine(),
		Time: s.Time, Processes: true, Versions: peerVersions(ctx),
	}
	if !resume {
		return now, nil
	}
	saved, err := loadRecord(file)
	if err == nil && (saved.Commit != now.Commit || saved.Machine != now.Machine || saved.Time != now.Time || !saved.Processes) {
		err = fmt.Errorf("%s is another run, of commit %s with -time %v on %s: omit -resume to replace it", file, saved.Commit, saved.Time, saved.Machine)
	}
	return saved, err
}

func describeMachine() string {
	model := runtime.GOARCH
	info, _ := os.ReadFile("/proc/cpuinfo") // the architecture will do
	if m := regexp.MustCompile(`model name\s*: (.+)`).FindSubmatch(info); m != nil {
		model = string(m[1])
	}
	text := fmt.Sprintf("%d CPUs (%s), Linux, %s", runtime.NumCPU(), model, runtime.Version())
	for _, name := range []string{"GOGC", "GOMAXPROCS", "GOMEMLIMIT"} {
		if value := os.Getenv(name); value != "" {
			text += ", " + name + "=" + value
		}
	}
	return text
}

// peerVersions returns the major and minor versions that the build or Debian's package manager knows.
func peerVersions(ctx context.Context) map[string]string {
	versions, number := map[string]string{}, regexp.MustCompile(`\d+\.\d+`)
	build, built := debug.ReadBuildInfo()
	for _, p := range peers {
		if p.module == "" && len(p.needs) > 0 {
			out, _ := command(ctx, "dpkg-query", "-W", p.needs[0].debian).Output()
			versions[p.name] = string(number.Find(out))
		} else if built {
			if i := slices.IndexFunc(build.Deps, func(m *debug.Module) bool { return m.Path == p.module }); i >= 0 {
				versions[p.name] = number.FindString(build.Deps[i].Version)
			}
		}
	}
	return versions
}

func loadRecord(file string) (*record, error) {
	rec := &record{file: file}
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, rec)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", file, err)
	}
	return rec, nil
}

// save writes one outcome on each line.
func (rec *record) save() error {
	data, err := json.Marshal(rec)
	if err != nil {
		return err
	}
	return replaceFile(rec.file, strings.ReplaceAll(string(data), `{"Row":`, "\n"+`{"Row":`)+"\n")
}

func (rec *record) index(row, peer string, round int) int {
	return slices.IndexFunc(rec.Outcomes, func(o outcome) bool { return o.Row == row && o.Peer == peer && o.Round == round })
}

func (rec *record) succeeded(row, peer string, round int) bool {
	i := rec.index(row, peer, round)
	return i >= 0 && !rec.Outcomes[i].Failed
}

// add replaces an earlier attempt.
func (rec *record) add(o outcome) {
	if i := rec.index(o.Row, o.Peer, o.Round); i >= 0 {
		rec.Outcomes[i] = o
	} else {
		rec.Outcomes = append(rec.Outcomes, o)
	}
}

// series is a figure in each round.
type series struct {
	rounds map[int]float64
	unit   string
}

// series takes the median where a round has several results.
func (rec *record) series(row, peer, part string) series {
	s := series{rounds: map[int]float64{}}
	for _, o := range rec.Outcomes {
		var values []float64
		for _, r := range o.Results {
			if o.Row == row && r.Peer == peer && r.Part == part {
				values, s.unit = append(values, r.Value), r.Unit
			}
		}
		if len(values) > 0 {
			s.rounds[o.Round] = median(values)
		}
	}
	return s
}

// speedup returns how many times as fast s is as other, in the rounds that both have.
func (s series) speedup(other series) series {
	ratios := series{rounds: map[int]float64{}, unit: times}
	for round, a := range s.rounds {
		b := other.rounds[round]
		if s.unit != perSecond { // a duration
			a, b = b, a
		}
		if a > 0 && b > 0 {
			ratios.rounds[round] = a / b
		}
	}
	return ratios
}

// labels returns the parts and peers for which a row has results, in their order.
func (rec *record) labels(row string) (parts, peers []string) {
	for _, o := range rec.Outcomes {
		for _, r := range o.Results {
			if o.Row == row && !slices.Contains(parts, r.Part) {
				parts = append(parts, r.Part)
			}
			if o.Row == row && !slices.Contains(peers, r.Peer) {
				peers = append(peers, r.Peer)
			}
		}
	}
	return parts, peers
}

package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// plan is what the flags select.
type plan struct {
	rows  []row
	peers []peer   // clatter first
	brief []string // the rows that only "page" selects and that are in neither the README nor the chart
}

// A brief row has at most briefRounds rounds, and briefTime of the time.
const briefRounds = 2

func briefTime(full time.Duration) time.Duration { return full * 2 / 5 }

func newPlan(rowNames, peerNames string) (*plan, error) {
	p := new(plan)
	return p, errors.Join(p.selectRows(split(rowNames)), p.selectPeers(split(peerNames)))
}

func split(list string) []string {
	return strings.Fields(strings.ToLower(strings.ReplaceAll(list, ",", " ")))
}

func (p *plan) selectRows(names []string) error {
	used := map[string]bool{"all": true, "page": true, "readme": true}
	named := func(name string) bool {
		group, _, _ := strings.Cut(name, "/")
		used[name], used[group] = true, true
		return slices.Contains(names, "all") || slices.Contains(names, name) || slices.Contains(names, group)
	}
	for _, r := range rows {
		if named(r.name) || (r.headline && (slices.Contains(names, "readme") || slices.Contains(names, "page"))) {
			p.rows = append(p.rows, r)
		} else if !r.extra && slices.Contains(names, "page") {
			p.rows = append(p.rows, r)
			if !slices.Contains(split(chartRows), r.name) {
				p.brief = append(p.brief, r.name)
			}
		}
	}
	for _, name := range names {
		if !used[name] {
			return fmt.Errorf("there is no row %q: -list prints them", name)
		}
	}
	if len(names) == 0 {
		return errors.New("-rows is empty: -list prints the rows")
	}
	return nil
}

func (p *plan) selectPeers(names []string) error {
	for _, name := range names {
		if _, err := peerNamed(name); err != nil && name != "all" && name != "none" {
			return err
		}
	}
	for _, s := range peers {
		asked := s.name == ours || slices.Contains(names, "all") || slices.Contains(names, s.name)
		if slices.Contains(names, s.name) {
			s.rounds = 0
		}
		if asked && slices.ContainsFunc(p.rows, func(r row) bool { return r.includes(s) }) {
			p.peers = append(p.peers, s)
		}
	}
	return nil
}

// file returns the file in which -publish saves the results.
func (p *plan) file() string {
	if slices.ContainsFunc(p.rows, func(r row) bool { return !r.memory }) {
		return resultsFile
	}
	return memoryFile
}

// includes reports whether a system takes part in a row.
func (r row) includes(s peer) bool {
	group, _, _ := strings.Cut(r.name, "/")
	return s.name == ours || slices.Contains(s.groups, group)
}

// measures reports whether a system runs a row in a round.
func (p *plan) measures(r row, s peer, round int) bool {
	repeats := s.name != ours && slices.ContainsFunc(p.rows, func(other row) bool { return other.name == r.peersAs })
	return r.includes(s) && !repeats && (round <= briefRounds || !slices.Contains(p.brief, r.name))
}

// checkInstalled names every program that the plan needs and that is missing.
func (p *plan) checkInstalled() (err error) {
	for _, s := range p.peers {
		err = errors.Join(err, checkPrograms(s.needs, "leave "+s.name+" out with -peers"))
	}
	for _, r := range p.rows {
		if r.suite != nil {
			err = errors.Join(err, checkPrograms(r.suite.needs, "leave "+r.name+" out with -rows"))
		}
	}
	return err
}

// jobs returns the processes of a run. The rows that can share a cluster do so. Those that run only
// once come last, so that the rounds are close together.
func (p *plan) jobs(rounds int) (jobs []job) {
	var own, compared []job // that run once
	for round := 1; round <= rounds; round++ {
		systems := slices.DeleteFunc(slices.Clone(p.peers), func(s peer) bool { return s.rounds > 0 && round > s.rounds })
		if round%2 == 0 { // so that no system is always first
			slices.Reverse(systems)
		}

		for _, s := range systems {
			shared := job{Peer: s.name, Round: round}
			for _, r := range p.rows {
				if r.shared != nil && p.measures(r, s, round) {
					shared.Rows = append(shared.Rows, r.name)
				}
			}
			if len(shared.Rows) > 0 {
				jobs = append(jobs, shared)
			}
		}

		for _, r := range p.rows {
			for _, s := range systems {
				switch j := (job{Peer: s.name, Round: round, Rows: []string{r.name}}); {
				case r.shared != nil || !p.measures(r, s, round):
				case !r.once:
					jobs = append(jobs, j)
				case round == 1 && r.own:
					own = append(own, j)
				case round == 1:
					compared = append(compared, j)
				}
			}
		}
	}

	return slices.Concat(jobs, own, compared)
}

func printCatalog() {
	fmt.Println("Rows:")
	for _, r := range rows {
		if r.extra {
			r.title += " (only on request)"
		}
		fmt.Printf("  %-16s %s\n", r.name, r.title)
	}
	fmt.Println("Peers:")
	for _, s := range peers {
		fmt.Printf("  %-16s %s\n", s.name, s.about)
	}
}

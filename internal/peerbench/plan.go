package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// plan is what the flags select.
type plan struct {
	rows    []row
	peers   []peer // clatter first
	suites  []suite
	targets map[string]bool // rows that only "targets" selected; they run only beside their rival
}

func newPlan(rowNames, peerNames string) (*plan, error) {
	p := &plan{targets: map[string]bool{}}
	return p, errors.Join(p.selectRows(split(rowNames)), p.selectPeers(split(peerNames)))
}

func split(list string) []string {
	return strings.Fields(strings.ToLower(strings.ReplaceAll(list, ",", " ")))
}

func (p *plan) selectRows(names []string) error {
	used := map[string]bool{"all": true, "targets": true}
	named := func(name string) bool {
		group, _, _ := strings.Cut(name, "/")
		used[name], used[group] = true, true
		return slices.Contains(names, "all") || slices.Contains(names, name) || slices.Contains(names, group)
	}
	targets := slices.Contains(names, "targets")
	for _, r := range rows {
		if asked := named(r.name); asked || targets && r.target != "" {
			p.rows, p.targets[r.name] = append(p.rows, r), !asked
		}
	}
	for _, s := range suites {
		if named(s.name) || targets && s.target {
			p.suites = append(p.suites, s)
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
		if asked && slices.ContainsFunc(p.rows, func(r row) bool { return p.includes(s, r) }) {
			p.peers = append(p.peers, s)
		}
	}
	return nil
}

// includes reports whether a system takes part in a row.
func (p *plan) includes(s peer, r row) bool {
	group, _, _ := strings.Cut(r.name, "/")
	return s.name == ours || slices.Contains(s.groups, group) && (!p.targets[r.name] || r.rival == s.name)
}

// checkInstalled names every program that the plan needs and that is missing.
func (p *plan) checkInstalled() (err error) {
	for _, s := range p.peers {
		err = errors.Join(err, checkPrograms(s.needs, "leave "+s.name+" out with -peers"))
	}
	for _, s := range p.suites {
		err = errors.Join(err, checkPrograms(s.needs, "leave "+s.name+" out with -rows"))
	}
	return err
}

// jobs returns the processes of a round. The rows that can share a cluster do so.
func (p *plan) jobs(round int) (jobs []job) {
	var apart []job
	for _, s := range p.peers {
		shared := job{Peer: s.name, Round: round}
		for _, r := range p.rows {
			switch {
			case !p.includes(s, r) || r.once && round > 1:
			case r.alone != nil:
				apart = append(apart, job{Peer: s.name, Round: round, Rows: []string{r.name}})
			default:
				shared.Rows = append(shared.Rows, r.name)
			}
		}
		if len(shared.Rows) > 0 {
			jobs = append(jobs, shared)
		}
	}
	return append(jobs, apart...)
}

func printCatalog() {
	fmt.Println("Rows:")
	for _, r := range rows {
		fmt.Printf("  %-16s %s\n", r.name, r.title)
	}
	for _, s := range suites {
		fmt.Printf("  %-16s %s\n", s.name, s.title)
	}
	fmt.Println("Peers:")
	for _, s := range peers {
		fmt.Printf("  %-16s %s\n", s.name, s.about)
	}
}

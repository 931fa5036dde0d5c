package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/site"
)

func init() { register(sitesCommand) }

// federation is the output of "clatter sites".
type federation struct {
	Sites   []site.Info       `json:"sites"`
	Mirrors []site.MirrorInfo `json:"mirrors"`
}

func sitesCommand(a *app) *cobra.Command {
	return withList(&cobra.Command{
		Use: "sites", Short: "List the sites that this cluster's gateways know, and its mirrors",
		GroupID: groupInspect, Args: cobra.NoArgs,
		RunE: a.online(func(ctx context.Context, n *node.Node, _ []string) error {
			sites := site.Open(n)
			defer func() { _ = sites.Close() }() // it has no sessions
			list, err := sites.List(ctx)
			if err != nil {
				return err
			}
			mirrors, err := sites.Mirrors(ctx)
			if err != nil {
				return err
			}
			tables := []*table{siteTable(list)}
			if len(mirrors) > 0 {
				tables = append(tables, mirrorTable(mirrors))
			}
			return a.print(federation{append([]site.Info{}, list...), append([]site.MirrorInfo{}, mirrors...)}, tables...)
		}),
	}, "List the sites and mirrors")
}

func siteTable(sites []site.Info) *table {
	t := newTable("SITE", "STATE", "ROUND TRIP", "GATEWAYS")
	t.empty = "This cluster has no gateway. 'clatter agent --site NAME' runs one."
	for _, s := range sites {
		state, rtt := cell{text: "reachable"}, ""
		switch {
		case s.Conflict:
			state = cell{"claimed by two clusters", red}
		case s.Local:
			state.text = "this site"
		case !s.Reachable:
			state = cell{"unreachable", red}
		default:
			rtt = shortDuration(s.RTT)
		}
		t.add(s.Name, state, rtt, s.Gateways)
	}
	return t
}

func mirrorTable(mirrors []site.MirrorInfo) *table {
	t := newTable("MIRROR", "SITE", "SOURCE", "STATE", "REVISION", "HEARD")
	for _, m := range mirrors {
		state, heard := cell{text: "current"}, ""
		switch {
		case m.Refused:
			state = cell{"refuses its source", red}
		case !m.Synced:
			state = cell{"incomplete", yellow}
		case m.Stale():
			state = cell{"stale", red}
		}
		if !m.Heard.IsZero() {
			heard = shortDuration(max(0, time.Since(m.Heard))) + " ago"
		}
		t.add(m.To, m.Site, m.From, state, m.Rev, heard)
	}
	return t
}

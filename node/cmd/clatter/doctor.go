package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
)

func init() { register(doctorCommand) }

func doctorCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "doctor",
		Short: "Say what is wrong and what to do",
		Long: `Ask every node about its health, and say what is wrong and what to do. It needs no
quorum and changes nothing. The commands that it advises repeat its address and the
connection flags that you typed, except for --secret.

It checks the following, and under a policy it needs the permission monitor:

- The quorum and the redundancy.
- Each node's disk, clock and settings.
- Limits that are over 80% used, and waits and attempts of over 5 minutes.
- A state that can outgrow a replica (memory_at_risk), a MemoryBytes that differs from the
  cluster's limit (memory_setting), and a full cluster that does not drain (memory_stuck).
- Schedules whose last finished run is dead, or whose later runs are failing. This is a note
  (schedule_failed), which names the ten with the latest ticks. A cancelled run does not count.
- Each feature that is in use. It cannot see a service that has no instances.

With -o json, each finding has a "severity", a stable "check" name, a "problem" and an "action".
The exit code is 9 if there is an error or a warning. A note describes something that may be
intended, and does not count.`,
		GroupID: groupInspect,
		Args:    cobra.NoArgs,
		RunE: a.observing(func(ctx context.Context, n *node.Node, _ []string) error {
			s, err := a.doctor(n).Survey(ctx)
			if err != nil {
				return err
			}
			findings, err := a.doctor(n).Examine(ctx, s)
			if err != nil {
				return err
			}
			return a.printDiagnosis(findings, summarize(s, a.conn.cluster))
		}),
	}
}

// doctor returns a Doctor whose steps obey --timeout.
func (a *app) doctor(n *node.Node) *doctor.Doctor {
	d := doctor.New(n)
	d.Limit = a.boundedBy
	return d
}

// connectionFlags returns the flags with which another command reaches the same cluster, except for
// the secret. An address from a variable is included, because that may have been set for this run only.
func (a *app) connectionFlags() (words []string) {
	for _, addr := range a.conn.addrs {
		words = append(words, "--addr", addr)
	}
	var all cobra.Command
	new(connection).addFlags(&all)
	a.flags.Visit(func(f *pflag.Flag) {
		if all.PersistentFlags().Lookup(f.Name) != nil && f.Name != "addr" && f.Name != "secret" {
			words = append(words, "--"+f.Name, f.Value.String())
		}
	})
	return words
}

// diagnosis is the output of "clatter doctor".
type diagnosis struct {
	Healthy  bool             `json:"healthy"`
	Findings []doctor.Finding `json:"findings"`
}

func (a *app) printDiagnosis(findings []doctor.Finding, status *clusterStatus) (err error) {
	d := diagnosis{Findings: findings, Healthy: !slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Severity != doctor.Note })}

	var paragraphs []*table
	flags, advises := a.connectionFlags(), false
	for i := range findings {
		f := &findings[i]
		f.Action = doctor.WithFlags(f.Action, flags)
		advises = advises || strings.Contains(f.Action, "'clatter ")
		t := newTable()
		t.add(cell{
			fmt.Sprintf("%-7s", strings.ToUpper(string(f.Severity))),
			map[doctor.Severity]color{doctor.Error: red, doctor.Warning: yellow}[f.Severity],
		}, f.Problem)
		t.add(" ", f.Action)
		paragraphs = append(paragraphs, t)
	}

	if advises && a.flags.Changed("secret") {
		t := newTable()
		t.add("The secret is not shown. Add --secret to these commands, or set CLATTER_SECRET.")
		paragraphs = append(paragraphs, t)
	}

	if d.Healthy {
		verdict := "No problems found"
		if slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Check == doctor.CheckDelay }) {
			verdict = "No errors or warnings" // but calls are slow
		}
		t := newTable()
		t.add(cell{fmt.Sprintf("%s in %s: %s leads %s, of %s.", verdict,
			display.Quote(status.Cluster), status.Leader, counted(len(status.Voters), "voter"), counted(status.MembersAlive, "live member")), green})
		paragraphs = append(paragraphs, t)
	}

	if err := a.print(d, paragraphs...); err != nil || d.Healthy {
		return err
	}
	return withExit(exitProblems, nil)
}

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/node/internal/operator"
)

func init() { register(doctorCommand) }

func doctorCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "doctor",
		Short: "Say what is wrong and what to do",
		Long: `Ask every node about its health, and say what is wrong and what to do. It needs no
quorum and changes nothing.

The exit code is 9 if there is an error or a warning. Notes do not count.`,
		GroupID: groupInspect,
		Args:    cobra.NoArgs,
		RunE: a.observing(func(ctx context.Context, n *node.Node, _ []string) error {
			s, err := a.survey(ctx, n)
			if err != nil {
				return err
			}
			e := &examination{survey: s, now: time.Now()}
			up := s.names(func(m member) bool { return isUp(m.Member) })
			views := a.askAll(ctx, up, operator.CheckReady)
			for range up {
				e.views = append(e.views, <-views)
			}
			if len(e.views) > 0 && !slices.ContainsFunc(e.views, func(v *nodeView) bool { return v.denied() == nil }) {
				return e.views[0].denied()
			}
			if s.noQuorum == nil && s.state != nil {
				e.backlogs = a.backlogs(ctx, inspect.New(n), s.state.Queues.First)
			}
			if interrupted(ctx) {
				return context.Cause(ctx)
			}
			slices.SortFunc(e.views, func(a, b *nodeView) int { return strings.Compare(a.name, b.name) })
			return a.printDiagnosis(e.diagnose(), s.summary(a.conn.cluster))
		}),
	}
}

// backlogs asks why the ready tasks of queues wait. It leaves out what it cannot learn in time.
func (a *app) backlogs(ctx context.Context, in *inspect.Inspector, busiest []node.QueueReport) map[string]backlog {
	if !slices.ContainsFunc(busiest, func(q node.QueueReport) bool { return q.Ready > 0 }) {
		return nil
	}
	ctx, cancel := a.bounded(ctx)
	defer cancel()
	found := map[string]backlog{}
	queues, _ := in.Queues(ctx, "")
	for _, q := range queues {
		if (q.Undecodable > 0 || q.Oldest > longWait) && slices.ContainsFunc(busiest, func(b node.QueueReport) bool { return b.Name == q.Name }) {
			page, _ := in.Tasks(ctx, q.Name, inspect.Search{States: []string{"ready"}})
			found[q.Name] = backlog{workers: q.Workers, undecodable: q.Undecodable, oldest: page.Tasks}
		}
	}
	return found
}

// diagnosis is the output of "clatter doctor".
type diagnosis struct {
	Healthy  bool      `json:"healthy"`
	Findings []finding `json:"findings"`
}

func (a *app) printDiagnosis(findings []finding, status *clusterStatus) (err error) {
	d := diagnosis{Findings: findings, Healthy: !slices.ContainsFunc(findings, func(f finding) bool { return f.Severity != severityNote })}
	var paragraphs []*table
	for _, f := range findings {
		t := newTable()
		t.add(cell{fmt.Sprintf("%-7s", strings.ToUpper(string(f.Severity))), map[severity]color{severityError: red, severityWarning: yellow}[f.Severity]}, f.Problem)
		t.add(" ", f.Action)
		paragraphs = append(paragraphs, t)
	}
	if d.Healthy {
		t := newTable()
		t.add(cell{fmt.Sprintf("No problems found in %s: %s leads %s, of %s.",
			display.Quote(status.Cluster), status.Leader, counted(len(status.Voters), "voter"), counted(status.MembersAlive, "live member")), green})
		paragraphs = append(paragraphs, t)
	}
	if err := a.print(d, paragraphs...); err != nil || d.Healthy {
		return err
	}
	return withExit(exitProblems, nil)
}

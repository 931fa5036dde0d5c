package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
	"github.com/clatter-go/clatter/node/internal/setting"
)

func init() { register(votersCommand) }

// voterChangeWait outlasts failure detection, and the catching up of a standby.
const voterChangeWait = 2 * time.Minute

func votersCommand(a *app) *cobra.Command {
	const short = "List the voters and standbys"
	cmd := &cobra.Command{Use: "voters", Short: "List and change the voters", GroupID: groupOperate, RunE: a.observing(a.listVoters)}
	cmd.AddCommand(&cobra.Command{Use: "list", Aliases: []string{"ls"}, Short: short, Args: cobra.NoArgs, RunE: cmd.RunE})
	for _, change := range []voterChange{
		{
			verb: "promote", short: "Give a standby a vote", done: "%s is a voter", do: (*node.Admin).Promote,
			long: "If the cluster already has its target number of voters, another voter becomes a standby.",
		},
		{
			verb: "demote", short: "Give a voter's vote to a standby", done: "%s is not a voter", do: (*node.Admin).Demote,
			long: "It is refused if there is no standby, unless the number of voters is even or above the target.",
		},
		{
			verb: "transfer", short: "Move the Raft leadership to a voter", done: "%s is the leader", do: (*node.Admin).Transfer,
			long: "Calls wait for a moment while the leader changes.",
		},
		{
			verb: "remove", short: "Remove a stopped voter or standby", done: "%s was removed", do: (*node.Admin).Remove,
			long:     "A standby takes its vote; without one the voter set shrinks. A running node is refused.",
			question: "Remove %s from the voters and standbys",
		},
	} {
		cmd.AddCommand(change.command(a))
	}
	cmd.AddCommand(resetVotersCommand(a))
	return cmd
}

// voterRow is a row of "clatter voters".
type voterRow struct {
	doctor.Member
	Lag *uint64 `json:"lag"` // log entries behind the leader; null if the leader does not tell

	Fault string `json:"fault,omitempty"` // why a running node cannot write
}

func (a *app) listVoters(ctx context.Context, n *node.Node, _ []string) error {
	raft, err := a.doctor(n).RaftStatus(ctx)
	if err != nil {
		return err
	}
	rows := []voterRow{}
	t := newTable("NAME", "ROLE", "STATE", "LAG", "ADDRESS", "ZONE")
	t.empty = "No voters: the cluster has not bootstrapped."
	members := a.doctor(n).Members(raft)
	faults := a.doctor(n).Faults(ctx, members)
	for _, m := range members {
		if m.Role == doctor.RoleClient {
			continue
		}
		row, shown := voterRow{Member: m, Fault: faults[m.Name]}, ""
		if lag, known := raft.Lag[m.Name]; known || m.Role == doctor.RoleLeader {
			row.Lag, shown = &lag, fmt.Sprint(lag)
		}
		rows = append(rows, row)
		state := memberState(m.State)
		if row.Fault != "" {
			state = cell{row.Fault, red}
		}
		t.add(m.Name, m.Role, state, shown, m.Addr, m.Zone)
	}
	return a.print(rows, t)
}

// voterChange is a subcommand that changes the role of one node.
type voterChange struct {
	verb, short, long string
	question          string // asked first, unless it is empty
	done              string
	do                func(*node.Admin, context.Context, string) error
}

func (c voterChange) command(a *app) *cobra.Command {
	return &cobra.Command{
		Use: c.verb + " NODE", Short: c.short, Long: c.short + ".\n\n" + c.long, Args: argCount(1, 1),
		ValidArgsFunction: a.completeFirst(memberNames),
		RunE: a.observing(func(ctx context.Context, n *node.Node, args []string) error {
			name := args[0]
			raft, err := a.awaitLeader(ctx, n)
			if err != nil {
				return err
			}

			known := slices.Clone(raft.Superseded)
			for _, m := range a.doctor(n).Members(raft) {
				if m.Name == name && m.Note.NonVoter && (c.verb == "promote" || c.verb == "transfer") {
					return withExit(exitConflict, fmt.Errorf(
						"%s never votes, because it runs with NonVoter (--non-voter) "+
							"or its policy denied the vote at its start: "+
							"choose another node, or change that and restart it", name))
				}
				known = append(known, m.Name)
			}
			if !slices.Contains(known, name) {
				hint := "see 'clatter members'"
				if similar := setting.Closest(name, known); similar != "" {
					hint = "did you mean " + similar + "?"
				}
				return withExit(exitNotFound, fmt.Errorf("no node is named %s; %s", display.Quote(name), hint))
			}

			if c.question != "" {
				if err := a.confirm(ctx, c.question, name); err != nil {
					return err
				}
			}

			ctx, cancel := a.boundedBy(ctx, voterChangeWait)
			defer cancel()
			if err := c.do(n.Admin(), ctx, name); err != nil {
				return err
			}
			return a.printLine(map[string]string{"action": c.verb, "node": name}, c.done, name)
		}),
	}
}

// awaitLeader returns the status once the cluster has a leader. That is all that a change of voters needs,
// and it is how an operator repairs a strict cluster that serves no calls.
func (a *app) awaitLeader(ctx context.Context, n *node.Node) (node.Status, error) {
	if raft, err := a.doctor(n).RaftStatus(ctx); err == nil && raft.Leader != "" {
		return raft, nil
	}
	_, noQuorum := a.connect(ctx)
	raft, err := a.doctor(n).RaftStatus(ctx)
	if noQuorum != nil && raft.Leader == "" {
		return raft, noQuorum
	}
	return raft, err
}

func memberNames(_ context.Context, n *node.Node, _ []string, _ string) (names []string) {
	for m := range n.Members() {
		names = append(names, m.Name)
	}
	return names
}

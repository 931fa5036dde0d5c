package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node"
)

func init() { register(electCommand) }

func electCommand(a *app) *cobra.Command {
	r := &leasedRun{app: a}
	var (
		value      string
		preference uint32
	)

	cmd := &cobra.Command{
		Use:   "elect NAME [flags] -- COMMAND [ARG...]",
		Short: "Run a program as the leader of an election",
		Long: `Campaign in an election, run a program as its leader, and resign when it ends. The
program gets the election's name in $CLATTER_ELECTION and its epoch in $CLATTER_TOKEN.
` + leasedHelp,
		Example:           `  clatter elect scheduler --value "$HOSTNAME:8080" --restart -- ./scheduler`,
		ValidArgsFunction: a.completeFirst(electionNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.acquire = func(ctx context.Context, n *node.Node, s *session.Session) (heldLease, error) {
				announced := []byte(cmp.Or(value, ownerLabel(args[1])))
				l, err := n.Election(args[0]).Campaign(ctx, announced, election.WithSession(s), election.WithPreference(preference))
				if err != nil {
					return heldLease{}, err
				}

				env := []string{"CLATTER_ELECTION=" + args[0], fmt.Sprint("CLATTER_TOKEN=", l.Epoch())}
				return heldLease{env: env, ctx: l.Context(), release: l.Resign}, nil
			}
			return r.run(cmd, "election", args)
		},
	}

	r.configure(cmd)
	cmd.Flags().StringVar(&value, "value", "", "`text` that observers see, such as an address (default the program, host and process ID)")
	cmd.Flags().Uint32Var(&preference, "preference", 0, "candidates with a higher `score` go first")
	return cmd
}

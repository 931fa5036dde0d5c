package main

import (
	"github.com/spf13/cobra"
)

func resetVotersCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "reset",
		Short: "Continue a cluster without disks that has lost its majority",
		Long: `Continue a cluster without data directories that has lost its majority.

First make sure that every node that does not answer has stopped. If such nodes
are only cut off, two clusters can result, which grant the same locks until they
meet and one gives way. Writes that only those nodes had are lost.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			n, err := a.join(cmd.Context())
			if err != nil {
				return err
			}
			if err := a.confirm(cmd.Context(), "Declare that all nodes that do not answer have stopped, and continue without them"); err != nil {
				return err
			}
			ctx, cancel := a.boundedBy(cmd.Context(), voterChangeWait)
			defer cancel()
			if err := n.Admin().ResetVoters(ctx); err != nil {
				return err
			}
			return a.printLine(map[string]string{"action": "reset"}, "the cluster continues with new voters")
		},
	}
}

package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node/internal/inside"
)

// restoreWait covers the leases of the earlier cluster and a large backup. After it, the command says what is amiss.
const restoreWait = 5 * time.Minute

func allowRestoreCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "allow-restore",
		Short: "Let a new cluster restore its backup store after the old disks are lost",
		Long: `Let a new cluster restore its backup store, and wait until it serves calls.

A cluster waits for this if the backups are of one that had data directories.
First make sure that those are gone for good. If they are only not mounted, they
have writes that the backup lacks, and return as a second cluster.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			n, err := a.join(cmd.Context())
			if err != nil {
				return err
			}
			if err := a.confirm(cmd.Context(), "Declare that the earlier cluster will never start again, and continue from its newest backup, or empty if it saved none"); err != nil {
				return err
			}

			asking, cancel := a.boundedBy(cmd.Context(), voterChangeWait)
			defer cancel()
			if err := inside.Host(n).AllowRestore(asking); err != nil {
				return err
			}

			restoring, cancel := a.boundedBy(cmd.Context(), restoreWait)
			defer cancel()
			if err := n.Ready(restoring); err != nil {
				return fmt.Errorf("the restore is allowed, but has not finished: %w", err)
			}
			return a.printLine(map[string]string{"action": "allow-restore"}, "the cluster serves calls; its log says which backup it has restored, if any")
		},
	}
}

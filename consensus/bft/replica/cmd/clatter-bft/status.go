package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/engine"
	"github.com/clatter-go/clatter/internal/display"
)

// answer is what one replica says about itself.
type answer struct {
	engine.Report
	name    string
	charter bft.Charter
	err     error
}

func statusCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "status", Short: "Ask every replica for its status; fails unless a quorum is ready", Args: operands()}
	charterFile := requiredFlag(cmd, "charter", "the charter `file`")
	keyFile := requiredFlag(cmd, "key", "the private key `file` of any member or replica")
	timeout := cmd.Flags().Duration("timeout", 5*time.Second, "how long to wait for a replica")
	printCharter := cmd.Flags().Bool("print-charter", false, "print only the charter in force, as f+1 replicas confirm it")

	cmd.RunE = action(func(cmd *cobra.Command, _ []string) error {
		if *timeout <= 0 {
			return fmt.Errorf("--timeout is %v; it must be positive", *timeout)
		}

		charter, err := bft.ReadCharter(*charterFile)
		if err != nil {
			return err
		}
		key, err := bft.ReadKey(*keyFile)
		if err != nil {
			return err
		}

		ctx, cancel := context.WithTimeout(cmd.Context(), *timeout)
		defer cancel()
		answers := make([]answer, len(charter.Replicas))
		var wg sync.WaitGroup
		for i, r := range charter.Replicas {
			wg.Go(func() {
				a := answer{name: r.Name}
				a.Report, a.err = engine.Inquire(ctx, r, key)
				if a.err == nil {
					a.err = a.charter.UnmarshalBinary(a.Charter)
				}
				answers[i] = a
			})
		}
		wg.Wait()

		if !*printCharter {
			return printStatus(cmd, charter, answers)
		}

		inForce := confirmedCharter(answers, charter.Faults())
		if inForce.Version == 0 {
			return errors.New("too few replicas confirm a charter; leave out --print-charter to see why")
		}
		printf(cmd, "%s", inForce.Format())
		return nil
	})

	return cmd
}

// confirmedCharter returns the newest charter that more than faults replicas have, or the zero one.
func confirmedCharter(answers []answer, faults int) (newest bft.Charter) {
	for _, a := range answers {
		same := 0
		for _, b := range answers {
			if b.err == nil && bytes.Equal(a.Charter, b.Charter) {
				same++
			}
		}
		if same > faults && a.charter.Version > newest.Version {
			newest = a.charter
		}
	}
	return newest
}

func printStatus(cmd *cobra.Command, charter bft.Charter, answers []answer) error {
	table, ready := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0), 0
	_, _ = fmt.Fprintln(table, "REPLICA\tHEIGHT\tLAST BLOCK\tROUND\tPENDING\tPEERS\tCHARTER\tRULES\tSTATE")
	for _, a := range answers {
		if a.err == nil && a.Problem == "" {
			ready++
		}
		_, _ = fmt.Fprintf(table, "%s\t%s\n", a.name, a.columns())
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if inForce := confirmedCharter(answers, charter.Faults()); inForce.Version != 0 && inForce.Hash() != charter.Hash() {
		printf(cmd, "The file is not the charter in force, which has version %d. --print-charter prints that.\n", inForce.Version)
	}
	if ready < charter.Quorum() {
		return fmt.Errorf("%d of %d replicas report that they are ready, and the cluster needs %d", ready, len(answers), charter.Quorum())
	}
	return nil
}

func (a *answer) columns() string {
	if a.err != nil {
		return strings.Repeat("-\t", 7) + display.Text(a.err.Error())
	}
	age, state := "-", cmp.Or(a.Problem, "ready")
	if a.BlockAge > 0 {
		age = a.BlockAge.Round(100*time.Millisecond).String() + " ago"
	}
	if len(a.Diverged) > 0 {
		state += "; another state at " + strings.Join(a.Diverged, ", ")
	}
	if len(a.Liars) > 0 {
		state += "; double votes by " + strings.Join(a.Liars, ", ")
	}
	return fmt.Sprintf("%d\t%s\t%d\t%d\t%d\t%d\t%d of %d\t%s",
		a.Height, age, a.Round, a.Pending, len(a.Peers), a.charter.Version, a.Rules, a.BuildRules, display.Text(state))
}

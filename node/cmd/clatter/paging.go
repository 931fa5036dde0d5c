package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus"
)

// pageFlag defines --limit for a command that prints one page.
func pageFlag(cmd *cobra.Command) *int {
	most := cmd.Flags().Int("limit", 100, "rows of one page, at most 1000")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if *most < 1 || *most > 1000 {
			return usageErrorf("--limit %d: use 1 to 1000", *most)
		}
		return nil
	}
	return most
}

// printPage is print for a page whose JSON has next. Below a table, it names the flag that continues.
func (a *app) printPage(value any, next, flag string, tables ...*table) error {
	err := a.print(value, tables...)
	if err == nil && next != "" && !a.wantsJSON() {
		a.noteMore(flag, next)
	}
	return err
}

func (a *app) noteMore(flag, next string) {
	a.note("There are more. Continue with %s %q", flag, next)
}

// prefixAdvice tells a caller whose role has only a prefix how to list that.
func prefixAdvice(err error, command string) error {
	if errors.Is(err, consensus.ErrDenied) {
		return fmt.Errorf("%w; list a prefix that you may read with 'clatter %s list PREFIX'", err, command)
	}
	return err
}

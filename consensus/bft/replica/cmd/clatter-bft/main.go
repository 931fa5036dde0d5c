// Command clatter-bft makes the keys and the charter of a Byzantine
// fault-tolerant cluster, runs a replica, shows the status, amends the charter
// and exports the state.
// "clatter-bft demo" shows a cluster with a replica that lies.
//
// The exit status is 0 on success, 1 on failure and 2 for a wrong command line.
// See https://github.com/clatter-go/clatter/blob/main/docs/guides/byzantine.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/internal/display"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	os.Exit(execute(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// failure is an error of a command that was typed correctly.
type failure struct{ error }

// action adapts the body of a command.
func action(f func(cmd *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := f(cmd, args); err != nil {
			return failure{err}
		}
		return nil
	}
}

func execute(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	root := &cobra.Command{
		Use:           "clatter-bft",
		Short:         "Run a cluster whose replicas do not trust each other (experimental and unaudited)",
		Version:       version(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.CompletionOptions.DisableDefaultCmd = true
	root.AddCommand(
		demoCommand(), initCommand(), keygenCommand(), pubkeyCommand(), checkCommand(),
		runCommand(), statusCommand(), exportCommand(), approveCommand(), amendCommand(),
	)
	root.SetArgs(append([]string{}, args...))
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	if errors.As(err, new(failure)) {
		_, _ = fmt.Fprintln(stderr, "clatter-bft:", display.Error(err))
		return 1
	}
	message := display.Text(strings.Join(strings.Fields(err.Error()), " ")) // suggestions come on several lines
	_, _ = fmt.Fprintf(stderr, "clatter-bft: %s\nRun '%s --help' for usage.\n", message, cmd.CommandPath())
	return 2
}

func version() string {
	module := "(devel)"
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		module = info.Main.Version
	}
	return fmt.Sprintf("%s, rules %d to %d", module, server.FirstRules, server.NewestRules)
}

// operands requires the named arguments. A last name that ends in "..." may be repeated.
func operands(names ...string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) < len(names) {
			return fmt.Errorf("%s is missing", strings.TrimSuffix(names[len(args)], "..."))
		}
		if len(args) > len(names) && (len(names) == 0 || !strings.HasSuffix(names[len(names)-1], "...")) {
			return fmt.Errorf("unexpected argument %s", display.Quote(args[len(names)]))
		}
		return nil
	}
}

func requiredFlag(cmd *cobra.Command, name, usage string) *string {
	value := cmd.Flags().String(name, "", usage+" (required)")
	_ = cmd.MarkFlagRequired(name) // it was just defined
	return value
}

func printf(cmd *cobra.Command, format string, args ...any) {
	_, _ = fmt.Fprintf(cmd.OutOrStdout(), format, args...)
}

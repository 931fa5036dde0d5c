package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/internal/address"
)

// listAll reads a whole list. The result is not nil, so that its JSON is an array.
func listAll[T any](list iter.Seq2[T, error]) ([]T, error) {
	all := []T{}
	for v, err := range list {
		if err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, nil
}

// optionalArg returns the first argument, or "".
func optionalArg(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}

// argCount accepts from least to most arguments, or any more for -1, and otherwise shows the usage.
func argCount(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		usage := cmd.Parent().CommandPath() + " " + cmd.Use
		if len(args) < least {
			return fmt.Errorf("an argument is missing: use %s", usage)
		}
		if most >= 0 && len(args) > most {
			return fmt.Errorf("too many arguments: use %s, and quote what has spaces", usage)
		}
		return nil
	}
}

// optionalFilter accepts one argument that narrows a list. An empty one, as from an unset variable, would select everything.
func optionalFilter(cmd *cobra.Command, args []string) error {
	if len(args) == 1 && args[0] == "" {
		return errors.New("the argument is empty: leave it out to select everything")
	}
	return argCount(0, 1)(cmd, args)
}

// listByDefault makes a command without a subcommand do what list does.
func listByDefault(parent, list *cobra.Command, others ...*cobra.Command) *cobra.Command {
	parent.GroupID, parent.PreRunE, parent.RunE = groupData, list.PreRunE, list.RunE
	parent.Flags().AddFlagSet(list.Flags())
	parent.AddCommand(append(others, list)...)
	return parent
}

// withList lets a command that lists by itself be called as "NAME list" too.
func withList(cmd *cobra.Command, short string) *cobra.Command {
	list := &cobra.Command{Use: "list", Aliases: []string{"ls"}, Short: short, Args: argCount(0, 0), RunE: cmd.RunE}
	list.Flags().AddFlagSet(cmd.Flags())
	cmd.AddCommand(list)
	return cmd
}

// rejectEmpty refuses flags that were given an empty value, as by an unset shell variable. Ignoring
// one would widen a selection or drop a guarantee.
func rejectEmpty(flags *pflag.FlagSet, names ...string) error {
	for _, name := range names {
		if f := flags.Lookup(name); flags.Changed(name) && (f.Value.String() == "" || (f.Value.Type() == "stringSlice" && f.Value.String() == "[]")) {
			return usageErrorf("--%s is empty", name)
		}
	}
	return nil
}

// readInput returns the optional argument of a command, or the content of file, or standard input
// if the argument is "-" or missing.
func (a *app) readInput(ctx context.Context, what string, arg []string, file string, limit int) ([]byte, error) {
	if f := a.flags.Lookup("file"); f != nil && f.Changed && file == "" { // standard input may belong to a loop in a script
		return nil, usageErrorf("--file is empty")
	}
	switch {
	case len(arg) > 0 && file != "":
		return nil, usageErrorf("give the %s as an argument or with --file, not both", what)
	case len(arg) > 0 && arg[0] != "-":
		return []byte(arg[0]), nil
	}

	implicit := len(arg) == 0 && file == ""
	missing := usageErrorf("the %s is missing: give it as an argument, with --file or on standard input", what)
	if implicit && isTerminal(a.stdin) {
		return nil, missing
	}

	var data []byte
	read := make(chan error, 1)
	go func() { // a read cannot be cancelled; it ends with the process
		in := a.stdin
		if file != "" && file != "-" {
			f, err := os.Open(file)
			if err != nil {
				read <- err
				return
			}
			defer func() { _ = f.Close() }()
			in = f
		}

		var err error
		// The extra byte tells input that is too large from input of exactly the limit.
		data, err = io.ReadAll(io.LimitReader(in, int64(limit)+1))
		read <- err
	}()

	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case err := <-read:
		switch {
		case err != nil:
			return nil, usageErrorf("read the %s: %w", what, err)
		case len(data) > limit:
			return nil, usageErrorf("the %s is larger than %d MiB", what, limit>>20)
		// In a script, a forgotten argument looks like empty input, and must not become an empty value.
		case implicit && len(data) == 0:
			return nil, missing
		}
		return data, nil
	}
}

// listFlag defines a flag whose elements are separated by commas. Spaces around them are ignored.
func listFlag(flags *pflag.FlagSet, list *[]string, name, usage string) {
	flags.StringSliceVar(list, name, nil, usage)
	f := flags.Lookup(name)
	f.Value, f.DefValue = trimmedList{f.Value, list}, "" // the help would show the default "[]"
}

type trimmedList struct {
	pflag.Value
	list *[]string
}

func (l trimmedList) Set(text string) error {
	err := l.Value.Set(text)
	for i, element := range *l.list {
		(*l.list)[i] = address.Trim(element)
	}
	return err
}

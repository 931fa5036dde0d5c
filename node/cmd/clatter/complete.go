package main

import (
	"context"
	"iter"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node"
)

const (
	completionTimeout = 2 * time.Second
	maxCompletions    = 1000
)

// nameSource lists names that may begin with prefix. It returns what it has after an error.
type nameSource func(ctx context.Context, n *node.Node, args []string, prefix string) []string

// completeFirst completes the first argument from the cluster. After a "--" it leaves that to the shell.
func (a *app) completeFirst(source nameSource) cobra.CompletionFunc {
	return a.completeArgs(source, nil)
}

// completeArgs completes the first argument from one source, and the others from another if there is one.
func (a *app) completeArgs(first, rest nameSource) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) (names []string, _ cobra.ShellCompDirective) {
		source, directive := first, cobra.ShellCompDirectiveNoFileComp
		if len(args) > 0 {
			source = rest
		}
		// After the name comes the command line of a program, which the shell completes.
		if len(args) > 0 && cmd.GroupID == groupRun {
			return nil, cobra.ShellCompDirectiveDefault
		}
		if source == nil || applyEnv(cmd.Flags()) != nil {
			return nil, directive
		}

		a.timeout = min(a.timeout, completionTimeout)
		ctx, cancel := a.bounded(cmd.Context())
		defer cancel()
		n, err := a.connect(ctx)
		if err != nil {
			return nil, directive
		}

		for _, name := range source(ctx, n, args, prefix) {
			if strings.HasPrefix(name, prefix) && !strings.ContainsFunc(name, specialInShell) && len(names) < maxCompletions {
				names = append(names, name)
			}
		}
		// A name that ends in a slash is a prefix, which the user will go on typing.
		if len(names) == 1 && strings.HasSuffix(names[0], "/") {
			directive |= cobra.ShellCompDirectiveNoSpace
		}
		return names, directive
	}
}

// specialInShell reports whether a completion script or a terminal might interpret r.
func specialInShell(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-/:@+=,", r)
}

// namesOf returns the names of the first elements of a list.
func namesOf[T any](list iter.Seq2[T, error], name func(T) string) (names []string) {
	for v, err := range list {
		if err != nil || len(names) == maxCompletions {
			break
		}
		names = append(names, name(v))
	}
	return names
}

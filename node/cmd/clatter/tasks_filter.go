package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/doctor"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

// allStates is the value of --state that names every state. Only commands that change nothing accept it.
const allStates = "all"

func namesAllStates(states []string) bool {
	return slices.ContainsFunc(states, isAllStates)
}

func isAllStates(state string) bool { return strings.EqualFold(state, allStates) }

// expandAll replaces allStates with all. The other states stay, so that a mistyped one is still refused.
func expandAll(states, all []string) []string {
	if !namesAllStates(states) {
		return states
	}
	return slices.Concat(all, slices.DeleteFunc(slices.Clone(states), isAllStates))
}

// addSearchFlags defines the filters, other than --state, of a command that reads tasks.
func addSearchFlags(cmd *cobra.Command, s *inspect.Search) {
	flags := cmd.Flags()
	flags.StringVar(&s.Key, "key", "", "only tasks with this order, unique or fair `key`")
	flags.DurationVar(&s.Older, "older-than", 0, "only tasks submitted at least this long ago")
	flags.StringVar(&s.Group, "group", "", "only the members of the group with this `ID`")
	addTextFlags(cmd, &s.Err, &s.Payload)
}

// addTextFlags defines --error and --payload, and checks them before the command connects.
func addTextFlags(cmd *cobra.Command, errText, payloadText *string) {
	flags := cmd.Flags()
	flags.StringVar(errText, "error", "", "only tasks whose last error contains this `text`; case matters")
	flags.StringVar(payloadText, "payload", "", "only tasks whose payload contains this `text`; case matters")
	completeWith(cmd, "error") // no file names
	completeWith(cmd, "payload")

	cmd.PreRunE = func(*cobra.Command, []string) error {
		for _, name := range []string{"error", "payload"} {
			if size := len(flags.Lookup(name).Value.String()); size > inspect.MaxText {
				return usageErrorf("--%s has %d bytes: use a part of the text, of at most %d", name, size, inspect.MaxText)
			}
		}
		return rejectEmpty(flags, "error", "payload")
	}
}

// describeSearch names every condition of a search, as in: dead; error contains "refused".
func describeSearch(s inspect.Search) string {
	conditions := []string{strings.Join(s.States, ", ")}
	if len(s.IDs) > 0 {
		conditions = append(conditions, "among "+countOf(len(s.IDs), "ID"))
	}
	for _, c := range []struct{ label, text string }{
		{"error contains", s.Err}, {"payload contains", s.Payload}, {"key", s.Key}, {"order key", s.OrderKey}, {"group", s.Group},
	} {
		if c.text != "" {
			conditions = append(conditions, c.label+" "+display.Quote(c.text))
		}
	}
	if s.Older > 0 {
		conditions = append(conditions, "older than "+shortDuration(s.Older))
	}
	return strings.Join(conditions, "; ")
}

// listCommandLine returns the command that lists the tasks of a search in this cluster, quoted for a shell.
func (a *app) listCommandLine(queue string, s inspect.Search) string {
	flags := []string{"--state", strings.Join(s.States, ",")}
	for _, f := range []struct{ name, text string }{
		{"--key", s.Key}, {"--group", s.Group}, {"--payload", s.Payload}, {"--error", s.Err},
	} {
		if f.text != "" {
			flags = append(flags, f.name, f.text)
		}
	}
	if s.Older > 0 {
		flags = append(flags, "--older-than", s.Older.String())
	}

	args := slices.Concat([]string{queue}, flags)
	if strings.HasPrefix(queue, "-") {
		args = append(flags, "--", queue)
	}
	return "clatter" + doctor.ShellWords(slices.Concat(a.connectionFlags(), []string{"tasks", "list"}, args))
}

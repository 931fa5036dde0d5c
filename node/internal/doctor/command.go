package doctor

import (
	"regexp"
	"slices"
	"strings"
)

// commandLine matches a command with its quotes, so that nothing in an argument counts as another command.
var commandLine = regexp.MustCompile(`'clatter (?:"[^"]*"|\$'[^']*'|[^'])*'`)

// Command returns a command line, between single quotes, that can be pasted into a shell. The verb
// is the subcommand with its flags, such as "tasks list --state dead", and args are its arguments.
func Command(verb string, args ...string) string {
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		return "'clatter " + verb + " --" + ShellWords(args) + "'"
	}
	flags := strings.Index(verb, " --")
	if flags < 0 {
		flags = len(verb)
	}
	return "'clatter " + verb[:flags] + ShellWords(args) + verb[flags:] + "'"
}

// keyCommand is Command for one fair key of a queue.
func keyCommand(verb, queue, key string) string {
	return Command(verb+" --key"+ShellWords([]string{key}), queue)
}

// WithFlags adds flags, which are the words of a command line, to each command in a finding's Action
// that does more than print help.
func WithFlags(action string, flags []string) string {
	return commandLine.ReplaceAllStringFunc(action, func(line string) string {
		if strings.HasSuffix(line, " --help'") && !strings.Contains(line, " -- ") {
			return line
		}
		return "'clatter" + ShellWords(flags) + strings.TrimPrefix(line, "'clatter")
	})
}

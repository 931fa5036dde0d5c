package doctor

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	bareWord  = regexp.MustCompile(`^[\pL\pN_./:@+,-]+$`)
	plainText = regexp.MustCompile("^[^\\pC\\p{Zl}\\p{Zp}\\x{FFFD}\"`$!\\\\]*$") // nothing that double quotes leave special, or that is invisible

	// commandLine matches a command with its quotes, so that nothing in an argument counts as another command.
	commandLine = regexp.MustCompile(`'clatter (?:"[^"]*"|\$'[^']*'|[^'])*'`)
)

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

// ShellWords quotes each argument for a shell, and puts a space before it.
func ShellWords(args []string) string {
	var b strings.Builder
	for _, arg := range args {
		switch {
		case bareWord.MatchString(arg):
			b.WriteString(" " + arg)
		case plainText.MatchString(arg):
			b.WriteString(` "` + arg + `"`)
		default:
			b.WriteString(" $'")
			for i := range len(arg) {
				if c := arg[i]; c < ' ' || c > '~' || c == '\'' || c == '\\' {
					fmt.Fprintf(&b, `\%03o`, c)
				} else {
					b.WriteByte(c)
				}
			}
			b.WriteString("'")
		}
	}
	return b.String()
}

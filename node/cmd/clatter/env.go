package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
)

const (
	envPrefix     = "CLATTER_"
	envAnnotation = "clatter-variable"
)

// fromEnv lets flags be set by variables: --secret-file by CLATTER_SECRET_FILE. A flag on the
// command line wins, and an empty variable counts as unset.
func fromEnv(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		f := flags.Lookup(name)
		variable := envPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		f.Usage += " [$" + variable + "]"
		if f.Annotations == nil {
			f.Annotations = map[string][]string{}
		}
		f.Annotations[envAnnotation] = []string{variable}
	}
}

// applyEnv sets flags from their variables. It leaves Flag.Changed false.
func applyEnv(flags *pflag.FlagSet) error {
	var errs []error
	flags.VisitAll(func(f *pflag.Flag) {
		for _, variable := range f.Annotations[envAnnotation] {
			value := os.Getenv(variable)
			if f.Name != "secret" { // of which every byte counts
				value = address.Trim(value) // env files keep quotes and carriage returns
			}
			if f.Changed || value == "" {
				continue
			}
			if f.Value.Type() == "bool" {
				value = plainBool(value)
			}
			if err := f.Value.Set(value); err != nil {
				errs = append(errs, fmt.Errorf("%s=%s: %w", variable, display.Quote(value), valueError(f, err)))
			}
		}
	})
	return errors.Join(errs...)
}

// given reports whether the user has set a flag, on the command line or by its variable.
func (a *app) given(name string) bool {
	f := a.flags.Lookup(name)
	return f.Changed || slices.ContainsFunc(f.Annotations[envAnnotation], func(v string) bool { return address.Trim(os.Getenv(v)) != "" })
}

func plainBool(value string) string {
	switch value = strings.ToLower(value); value {
	case "yes", "y", "on":
		return "true"
	case "no", "n", "off":
		return "false"
	}
	return value
}

// valueError replaces the errors of Go's parsers with what to type.
func valueError(f *pflag.Flag, err error) error {
	switch f.Value.Type() {
	case "duration":
		return errors.New("use a number with a unit, such as 500ms, 30s, 5m, 24h or 7d")
	case "int", "int64", "uint", "uint32", "uint64":
		return errors.New("use a whole number")
	case "bool":
		return errors.New("use true or false")
	}
	return err
}

// flagError explains a flag that does not exist or has an invalid value.
func flagError(cmd *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		f := invalid.GetFlag()
		return fmt.Errorf("--%s %s: %w", f.Name, display.Quote(invalid.GetValue()), valueError(f, invalid.Unwrap()))
	}
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	typed, dashes := unknown.GetSpecifiedName(), "--"
	if letters := unknown.GetSpecifiedShortnames(); letters != "" {
		typed, _, _ = strings.Cut(letters, "=") // the value may be a secret
		dashes = "-"
	}
	if similar := settingMeant(typed, names); similar != "" {
		if similar == "output" && typed == "json" {
			similar += " json"
		}
		return fmt.Errorf("unknown flag %s%s; did you mean --%s?", dashes, display.Name(typed), similar)
	}
	return fmt.Errorf("unknown flag %s%s", dashes, display.Name(typed))
}

// foreignVariable matches the entries of the environment, without the prefix, that are no settings.
var foreignVariable = regexp.MustCompile(`^(LOCK|ELECTION|TOKEN)=` + // lock and elect set them
	`|^(SQL\w*|DEBUG|GOLDEN|EXAMPLE_PROCESS|PROCEDURES_NODE|TWOPHASE_JOB|(\w+_)?TEST(_\w+)?)=` + // the project's tests
	`|^(\w+_)?(SERVICE_(HOST=|PORT)|PORT_\d+_|PORT=\w+://)`) // a Kubernetes Service named clatter

// warnOfUnknownVariables names the variables with our prefix that no command reads.
func (a *app) warnOfUnknownVariables(root *cobra.Command) {
	known := variablesOf(root)
	for _, entry := range os.Environ() {
		variable, _, _ := strings.Cut(entry, "=")
		rest, ours := strings.CutPrefix(strings.ToUpper(variable), envPrefix)
		if !ours || slices.Contains(known, strings.TrimPrefix(variable, envPrefix)) || foreignVariable.MatchString(entry[len(envPrefix):]) {
			continue
		}
		if similar := settingMeant(rest, known); similar != "" {
			a.warn("%s is ignored; did you mean %s%s?", display.Name(variable), envPrefix, similar)
		} else {
			a.warn("%s is ignored; 'clatter --help' and 'clatter agent --help' list the variables", display.Name(variable))
		}
	}
}

// synonyms are the words that other programs have for our settings.
var synonyms = map[string]string{
	"address": "addr", "addresses": "addr", "endpoint": "addr", "endpoints": "addr", "host": "addr", "server": "addr", "url": "addr",
	"data": "dir", "datadir": "dir", "directory": "dir", "bind": "listen", "port": "listen", "peers": "join", "seed": "join", "seeds": "join",
	"json": "output", "format": "output", "force": "yes", "password": "secret", "cacert": "tls-ca", "ca": "tls-ca", "cert": "tls-cert",
}

// settingMeant returns the flag or variable among names that typed probably stands for, or "": a
// misspelled one, or else one that a word of typed names.
func settingMeant(typed string, names []string) string {
	if similar := closest(typed, names); similar != "" {
		return similar
	}
	for _, word := range strings.FieldsFunc(strings.ToLower(typed), func(r rune) bool { return r == '-' || r == '_' }) {
		for _, name := range names {
			if flag := strings.ToLower(strings.ReplaceAll(name, "_", "-")); flag == word || flag == synonyms[word] {
				return name
			}
		}
	}
	return ""
}

// variablesOf returns the variables of cmd and its subcommands, without their prefix.
func variablesOf(cmd *cobra.Command) (names []string) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		for _, variable := range f.Annotations[envAnnotation] {
			names = append(names, strings.TrimPrefix(variable, envPrefix))
		}
	})
	for _, sub := range cmd.Commands() {
		names = append(names, variablesOf(sub)...)
	}
	return names
}

// closest returns the candidate that typed is probably a misspelling of, or "".
func closest(typed string, candidates []string) (best string) {
	if len(typed) < 3 || len(typed) > 64 {
		return ""
	}
	limit := 1
	if len(typed) > 6 {
		limit = 2
	}
	for _, c := range candidates {
		if d := editDistance(strings.ToLower(typed), strings.ToLower(c)); d <= limit {
			best, limit = c, d-1
		}
	}
	return best
}

// editDistance counts insertions, deletions, substitutions and swaps of adjacent bytes.
func editDistance(a, b string) int {
	d := make([][]int, len(a)+1)
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			if i == 0 || j == 0 {
				d[i][j] = i + j
				continue
			}
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			d[i][j] = min(d[i-1][j]+1, d[i][j-1]+1, d[i-1][j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				d[i][j] = min(d[i][j], d[i-2][j-2]+1)
			}
		}
	}
	return d[len(a)][len(b)]
}

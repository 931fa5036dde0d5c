package main

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/node/internal/configtable"
)

// addSettingFlags gives the agent the flags of node.Config that not every command has. They only hold
// text, which configtable.Read parses.
func addSettingFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	for _, row := range configtable.Rows {
		if row.Shared || row.Flag == "" {
			continue
		}
		if row.Kind.Type == "stringArray" {
			flags.StringArray(row.Flag, nil, row.Help)
		} else if f := flags.VarPF(&textFlag{row.Default, row.Kind.Type}, row.Flag, "", row.Help); row.Kind.Type == "bool" {
			f.NoOptDefVal = "true"
		}
		fromEnv(flags, row.Flag)
		if row.Kind.Choices != nil {
			completeWith(cmd, row.Flag, row.Kind.Choices...)
		}
	}
}

// addTextSetting adds the flag of one row whose value is a string, for commands that use it themselves.
func addTextSetting(flags *pflag.FlagSet, value *string, name string) {
	row := configtable.Lookup(name)
	flags.StringVar(value, name, row.Default, row.Help)
	fromEnv(flags, name)
}

// changedFlags returns the values of the flags on the command line, for configtable.Read.
func changedFlags(flags *pflag.FlagSet) map[string][]string {
	values := map[string][]string{}
	flags.Visit(func(f *pflag.Flag) {
		values[f.Name] = []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values[f.Name] = list.GetSlice()
		}
	})
	return values
}

// textFlag takes any text, and names a type in the help.
type textFlag struct{ text, typeName string }

func (f *textFlag) String() string        { return f.text }
func (f *textFlag) Type() string          { return f.typeName }
func (f *textFlag) Set(text string) error { f.text = text; return nil }

// IsBoolFlag makes the help show a switch like pflag's own.
func (f *textFlag) IsBoolFlag() bool { return f.typeName == "bool" }

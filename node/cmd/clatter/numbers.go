package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/node/internal/setting"
)

// durationFlag is a duration flag that also takes days, as the tables print them.
type durationFlag struct{ pflag.Value }

func (d durationFlag) Set(text string) error { return d.Value.Set(setting.DaysToHours(text)) }

// decimalFlag is an integer flag that reads 010 as ten. By itself, pflag reads it as octal.
type decimalFlag struct{ pflag.Value }

func (d decimalFlag) Set(text string) error { return d.Value.Set(setting.PlainInt(text)) }

// wrapNumbers makes a durationFlag or a decimalFlag of every such flag of cmd and its subcommands.
func wrapNumbers(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if strings.HasPrefix(strings.TrimPrefix(f.Value.Type(), "u"), "int") {
			f.Value = decimalFlag{f.Value}
		}
		if f.Value.Type() != "duration" {
			return
		}
		f.Value = (durationFlag{f.Value})
		if f.DefValue == "0s" {
			f.DefValue = "0" // which the help leaves out
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, sub := range cmd.Commands() {
		wrapNumbers(sub)
	}
}

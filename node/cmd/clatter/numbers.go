package main

import (
	"regexp"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var leadingDays = regexp.MustCompile(`^([-+]?[0-9.]+)d(.*)$`)

// daysToHours rewrites a duration such as 7d or 2d12h for time.ParseDuration. A day has 24 hours.
func daysToHours(text string) string {
	if m := leadingDays.FindStringSubmatch(text); m != nil {
		if days, err := strconv.ParseFloat(m[1], 64); err == nil {
			return strconv.FormatFloat(24*days, 'f', -1, 64) + "h" + m[2]
		}
	}
	return text
}

// durationFlag is a duration flag that also takes days, as the tables print them.
type durationFlag struct{ pflag.Value }

func (d durationFlag) Set(text string) error { return d.Value.Set(daysToHours(text)) }

// acceptDays makes a durationFlag of every duration flag of cmd and its subcommands.
func acceptDays(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if f.Value.Type() != "duration" {
			return
		}
		if f.Value = (durationFlag{f.Value}); f.DefValue == "0s" {
			f.DefValue = "0" // which the help leaves out
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, sub := range cmd.Commands() {
		acceptDays(sub)
	}
}

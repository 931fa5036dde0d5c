package main

import (
	"regexp"
	"strconv"
	"strings"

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

var leadingZeros = regexp.MustCompile(`^([-+]?)0[0_]*(\d)`)

// decimalFlag is an integer flag that reads 010 as ten. By itself, pflag reads it as octal.
type decimalFlag struct{ pflag.Value }

func (d decimalFlag) Set(text string) error {
	return d.Value.Set(leadingZeros.ReplaceAllString(strings.TrimSpace(text), "$1$2"))
}

// wrapNumbers makes a durationFlag or a decimalFlag of every such flag of cmd and its subcommands.
func wrapNumbers(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if strings.HasPrefix(strings.TrimPrefix(f.Value.Type(), "u"), "int") {
			f.Value = decimalFlag{f.Value}
		}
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
		wrapNumbers(sub)
	}
}

package main

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/internal/display"
)

// markSelectors names the filters of a command that changes tasks, or the keys of a new task. Each then refuses a second,
// different value, which would replace the first, although the user may mean both. Other flags let the last value win.
func markSelectors(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		f := flags.Lookup(name)
		f.Value = selector{f.Value, f}
	}
}

// selector is the value of a flag that markSelectors has named.
type selector struct {
	pflag.Value
	flag *pflag.Flag
}

// IsBoolFlag makes the help show a switch like pflag's own.
func (s selector) IsBoolFlag() bool { return s.Type() == "bool" }

// Set compares parsed values, so that 1h equals 60m.
func (s selector) Set(text string) error {
	first := s.String()
	if err := s.Value.Set(text); err != nil {
		return err
	}

	if s.flag.Changed && s.String() != first {
		return &repeatedFlagError{first}
	}
	return nil
}

// repeatedFlagError refuses the second value of a selector.
type repeatedFlagError struct{ first string }

func (e *repeatedFlagError) Error() string {
	return fmt.Sprintf("the flag was already given as %s, and takes one value: give it once", display.Quote(e.first))
}

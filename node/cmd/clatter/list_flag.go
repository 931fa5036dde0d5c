package main

import (
	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/internal/address"
)

// listFlag defines a flag whose elements are separated by commas. Spaces around them are ignored.
func listFlag(flags *pflag.FlagSet, list *[]string, name, usage string) {
	flags.StringSliceVar(list, name, nil, usage)
	f := flags.Lookup(name)
	f.Value, f.DefValue = trimmedList{f.Value, list}, "" // the help would show the default "[]"
}

type trimmedList struct {
	pflag.Value
	list *[]string
}

func (l trimmedList) Set(text string) error {
	err := l.Value.Set(text)
	for i, element := range *l.list {
		(*l.list)[i] = address.Trim(element)
	}
	return err
}

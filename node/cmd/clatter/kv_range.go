package main

import (
	"cmp"
	"context"
	"iter"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/display"
)

// keyRange is the flags with which "kv ls" lists a part of a prefix.
type keyRange struct {
	kv.Range
	after string
	last  string // set by scan if keys follow this one
}

func (k *keyRange) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&k.Start, "start", "", "only this `key` and higher ones")
	flags.StringVar(&k.End, "end", "", "only keys below this `key`")
	flags.StringVar(&k.after, "after", "", "continue after this `key`, the last of the previous page")
	flags.IntVar(&k.Limit, "limit", 0, "at most this `number` of keys (default all)")
	flags.BoolVar(&k.Reverse, "reverse", false, "list the highest key first")
	for _, name := range []string{"start", "end", "after", "limit", "reverse"} {
		cmd.MarkFlagsMutuallyExclusive("children", name)
	}
}

// check refuses a bound without the prefix, which would silently select all keys or none.
func (k *keyRange) check(cmd *cobra.Command, args []string) error {
	for _, key := range []string{k.Start, k.End, k.after} {
		if prefix := optionalArg(args); key != "" && !strings.HasPrefix(key, prefix) {
			return usageErrorf("%s does not begin with the prefix: give the whole key, such as %s", display.Quote(key), display.Quote(prefix+key))
		}
	}
	return rejectEmpty(cmd.Flags(), "start", "end")
}

func (k *keyRange) scan(ctx context.Context, store *kv.KV, prefix string) iter.Seq2[kv.Entry, error] {
	r := k.Range
	r.Prefix = prefix
	switch {
	case k.after == "":
	case r.Reverse:
		r.End = min(cmp.Or(r.End, k.after), k.after)
	default:
		r.Start = max(r.Start, k.after+"\x00")
	}
	if r.Limit > 0 {
		r.Limit = max(r.Limit, r.Limit+1) // one more shows whether the list goes on
	}
	return func(yield func(kv.Entry, error) bool) {
		count, last := 0, ""
		for e, err := range store.ScanRange(ctx, r) {
			if err == nil && k.Limit > 0 && count == k.Limit {
				k.last = last
				return
			}
			count, last = count+1, e.Key
			if !yield(e, err) {
				return
			}
		}
	}
}

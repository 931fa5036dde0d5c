package main

import (
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestSubmitRefusesASecondKeyOfOneKind(t *testing.T) {
	t.Parallel()
	parse := func(args ...string) error {
		flags := pflag.NewFlagSet("submit", pflag.ContinueOnError)
		new(submitFlags).add(flags)
		return flags.Parse(args)
	}
	for _, flag := range []string{"--order-key", "--fair-key", "--unique", "--once-key"} {
		require.ErrorContains(t, parse(flag, "a", flag, "b"), "takes one value", flag)
		require.NoError(t, parse(flag, "a", flag, "a"), flag)
	}
	require.NoError(t, parse("--priority", "1", "--priority", "2"))
}

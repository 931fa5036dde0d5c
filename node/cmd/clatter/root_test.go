package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestMistypedCommandLinesAreUsageErrorsWithAdvice(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	for want, args := range map[string][]string{
		"did you mean agent?":         {"agnet"},
		"did you mean bash":           {"completion", "bsah"},
		"did you mean --secret-file?": {"agent", "--secretfile", "x"},
		"did you mean --listen?":      {"agent", "-listen", "x"},
		"use a number with a unit":    {"agent", "--timeout", "5"},
		"use table or json":           {"agent", "-o", "yaml"},
		`"\x1b[2J"`:                   {"\x1b[2J"},
	} {
		require.Contains(t, shell{}.fails(t, exitUsage, args...), want)
	}
}

func TestShellsGetCompletionScripts(t *testing.T) {
	t.Parallel()
	require.Contains(t, shell{}.ok(t, "completion", "bash"), "__start_clatter")
	require.Contains(t, shell{}.ok(t, "__complete", "status", "--pace", ""), "lan\nfast\nwan\n")
	require.Contains(t, shell{}.ok(t, "__complete", "tasks", "follow", "mail", "--from", ""), "now\noldest\n")
}

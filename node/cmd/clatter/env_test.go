package main

import (
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestAnExportVariableRefusesACommentAlone(t *testing.T) {
	flags := pflag.NewFlagSet("agent", pflag.ContinueOnError)
	prefixes := flags.StringArray("export-read", nil, "")
	fromEnv(flags, "export-read")

	t.Setenv("CLATTER_EXPORT_READ", "# such as config/, secrets/")
	require.ErrorContains(t, applyEnv(flags), "CLATTER_EXPORT_READ is empty: a comment")
	require.Empty(t, *prefixes)
}

package node

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
)

func TestOrdinaryUsesOfAHashAreNotTakenForComments(t *testing.T) {
	warns := func(field, value string) bool {
		var log logtest.Buffer
		c := map[string]Config{"Dir": {Dir: value}, "Zone": {Zone: value}, "Labels": {Labels: map[string]string{"k": value}}}[field]
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		c.warnOfLiteralValues()
		return log.Count("comment") > 0
	}

	for field, values := range map[string][]string{
		"Dir": {
			"/home/ann/C# projects/data", `D:\My F# code\data`, "C# projects", "/src/c# projects/data",
			"/mnt/disk #2", "/ci/job #42/data", "/src/repo.git#main",
		},
		"Zone": {"rack #3", "hall #2 east"},
		"Labels": {
			"build #42", "PR #42 (hotfix)", "#1 and #2", "repo.git#main", "team/repo#v1.2", "https://example.com/#top", "C# and F#", "red #ff0000",
		},
	} {
		for _, value := range values {
			require.False(t, warns(field, value), "%s %q", field, value)
			for _, comment := range []string{" # note", " #note", "# note", "#a note", "  #2", " # 2", " #2nd disk", " # see /etc/fstab", " # for C# jobs"} {
				require.True(t, warns(field, value+comment), "%s %q", field, value+comment)
			}
		}
	}

	for value, field := range map[string]string{
		"/var/lib/app#ssd": "Dir", "/data #500 GB": "Dir", "/data/c# third": "Dir", "us-central1-c# Iowa": "Zone", "C# third": "Zone", "1.2#old": "Labels",
	} {
		require.True(t, warns(field, value), "%s %q", field, value)
	}
}

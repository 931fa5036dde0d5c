package matrix

import (
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// withoutRow gives the reason for each public package that has no row.
var withoutRow = map[string]string{
	"consensus/bft":              "Byzantine mode has its own replicas, to which the conditions do not apply",
	"consensus/bft/replica":      "it runs CometBFT on real sockets and in real time",
	"consensus/certmagicclatter": "a nested module, which this one cannot import; it uses the rows keys and locks",
	"consensus/gocronclatter":    "a nested module, which this one cannot import; it uses the rows locks and elections",
	"consensus/observe":          "it only declares the types of hooks",
	"consensus/engine":           "a layer under every row",
	"consensus/synclock":         "it wraps Mutex.Lock and Hold.Unlock of the row locks",
	"node/backup/s3backup":       "a nested module, which this one cannot import; it is a store for the row backups",
	"node/nodetest":              "a test tool",
	"node/nodetest/linear":       "a test tool",
	"node/otelclatter":           "a nested module that exports telemetry and stores nothing in the cluster",
	"node/promclatter":           "a nested module that exports metrics and stores nothing in the cluster",
	"node/service/dns":           "it formats the lookups of the row services",
	"node/service/grpcresolver":  "a nested module, which this one cannot import; it uses the row services",
	"node/ui":                    "it displays the results of the calls in the row admin",
	"transport":                  "every cell runs on it",
	"transport/memnet":           "a test tool, on which every cell runs",
	"workqueue/forkjoin":         "it runs in one process, without a cluster",
	"workqueue/progress":         "it only draws a progress bar",
}

// withoutColumn gives the reason for each hard limit that has no column.
var withoutColumn = map[node.Limit]string{}

func TestEveryPublicPackageHasARowOrAReason(t *testing.T) {
	var covered []string
	for _, f := range features {
		covered = append(covered, f.packages...)
	}
	public := publicPackages(t)
	for _, dir := range public {
		if slices.Contains(covered, dir) == (withoutRow[dir] != "") {
			t.Errorf("package %s needs either a row or a reason in withoutRow", dir)
		}
	}
	require.Subset(t, public, slices.AppendSeq(covered, maps.Keys(withoutRow)))
}

func TestEveryHardLimitHasAColumnOrAReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits, err := nodetest.Single(t).Admin().Limits(t.Context())
		require.NoError(t, err)
		require.NotEmpty(t, limits)
		for _, l := range limits {
			if l.Hard && hasColumn("full_"+string(l.Name)) == (withoutColumn[l.Name] != "") {
				t.Errorf("limit %s needs either an entry in ballasts or a reason in withoutColumn", l.Name)
			}
		}
	})
}

// publicPackages returns the directories that users can import, including those of nested modules.
func publicPackages(t *testing.T) (dirs []string) {
	const root = "../../../.."
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if d.IsDir() && (d.Name()[0] == '.' || d.Name() == "internal" || d.Name() == "testdata" || path == "examples") {
			return fs.SkipDir
		}
		dir := filepath.ToSlash(filepath.Dir(path))
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || slices.Contains(dirs, dir) {
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, path), nil, parser.PackageClauseOnly)
		if err == nil && file.Name.Name != "main" {
			dirs = append(dirs, dir)
		}
		return err
	}))
	return dirs
}

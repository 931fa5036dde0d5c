package permit

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var (
	methodConstant = regexp.MustCompile(`\b([mM]ethod\w*)\s+= "([\w-]+/[\w/-]+)"`)
	answerCall     = regexp.MustCompile(`\.Answer\((?:\w+\.)?([mM]ethod\w+|"[^"]*"),`)
	classRow       = regexp.MustCompile(`(?m)^\t[cC]lass\w+:\s+\{"([^"]+)"`)
)

func TestEveryPeerMethodAndStreamClassHasAVerdict(t *testing.T) {
	testsize.Medium(t)
	var names, answered []string
	declared := map[string]bool{}
	require.NoError(t, filepath.WalkDir("../../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "testdata") {
			return err
		}
		b, err := os.ReadFile(path)
		source := string(b)
		if strings.Contains(source, "ethod") {
			for _, m := range methodConstant.FindAllStringSubmatch(source, -1) {
				names, declared[m[1]] = append(names, m[2]), true
			}
		}
		for _, m := range answerCall.FindAllStringSubmatch(source, -1) {
			answered = append(answered, m[1])
		}
		if filepath.ToSlash(path) == "../../../transport/class.go" {
			for _, m := range classRow.FindAllStringSubmatch(source, -1) {
				names = append(names, m[1])
			}
		}
		return err
	}))
	for _, name := range answered {
		assert.True(t, declared[name], `declare %s as a constant of the form methodName = "package/name"`, name)
	}
	var listed []string
	for _, row := range peers {
		listed = append(listed, row.name)
	}
	assert.ElementsMatch(t, names, listed, "each method and class needs one row in peer.go")
}

func FuzzACallNamesItsQueueOrIsRefused(f *testing.F) {
	f.Add("workqueue/steal", []byte("\x01qrest"))
	f.Add("workqueue/steal", []byte("\x09q"))
	f.Add("workqueue/steal", []byte{})
	f.Add("no/such", []byte{})
	f.Fuzz(func(t *testing.T, method string, req []byte) {
		p, err := Call(method, req)
		if method == "no/such" || method == "workqueue/steal" && len(req) < 128 && (len(req) == 0 || req[0] < 128 && int(req[0]) >= len(req)) {
			require.ErrorIs(t, err, ErrUnknown)
		} else if method == "workqueue/steal" && req[0] < 128 {
			require.Equal(t, Access{Work, Queue, string(req[1 : 1+req[0]]), false}, p.Caller)
		}
	})
}

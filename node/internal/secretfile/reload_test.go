package secretfile

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// reloadRig drives a secretReloader by hand.
type reloadRig struct {
	*secretReloader
	t       *testing.T
	logged  bytes.Buffer
	applied []string // each change, its secrets joined by commas
}

func newReloadRig(t *testing.T, path string) *reloadRig {
	r := &reloadRig{t: t}
	r.secretReloader = &secretReloader{
		path: path, log: slog.New(slog.NewTextHandler(&r.logged, nil)), secrets: [][]byte{[]byte(reloadOld)},
		apply: func(secrets [][]byte) error {
			r.applied = append(r.applied, string(bytes.Join(secrets, []byte(","))))
			return nil
		},
	}
	return r
}

const (
	reloadOld = "00112233445566778899aabbccddeeff"
	reloadNew = "ffeeddccbbaa99887766554433221100"
)

func (r *reloadRig) write(content string) {
	require.NoError(r.t, os.WriteFile(r.path, []byte(content), 0o600))
}

func (r *reloadRig) settle() {
	for range 5 {
		r.poll()
	}
}

func TestASecretFileThatIsBeingWrittenIsNotUsed(t *testing.T) {
	r := newReloadRig(t, filepath.Join(t.TempDir(), "secret"))
	whole := reloadNew + "\n" + reloadOld + "\n"
	for _, n := range []int{0, 8, 20, 33, 53} {
		r.write(whole[:n])
		r.poll()
	}
	require.Empty(t, r.logged.String())
	r.write(whole)
	r.settle()
	require.Equal(t, []string{reloadNew + "," + reloadOld}, r.applied)
	require.Contains(t, r.logged.String(), "new to this node")
	require.NotContains(t, r.logged.String(), reloadNew)
}

func TestABadSecretFileIsLoggedOnceAndChangesNothing(t *testing.T) {
	r := newReloadRig(t, filepath.Join(t.TempDir(), "secret"))
	expect := func(says string) {
		r.logged.Reset()
		r.settle()
		require.Equal(t, 1, strings.Count(r.logged.String(), "\n"), says)
		require.Contains(t, r.logged.String(), says)
		require.Empty(t, r.applied)
	}
	for content, says := range map[string]string{"": "is empty", reloadOld + "\nshort\n": "line 2 has 5 bytes", reloadOld[:20]: "cut off"} {
		r.write(content)
		expect(says)
	}
	require.NoError(t, os.Remove(r.path))
	expect("cannot be used")
	require.NoFileExists(t, r.path)
	r.write("# a comment\r\n" + reloadOld + "\r\n")
	expect("valid again")
}

// Kubernetes links each file through ..data, and replaces that link.
func TestASecretVolumeIsFollowedThroughItsLinks(t *testing.T) {
	dir := t.TempDir()
	r := newReloadRig(t, filepath.Join(dir, "secret"))
	if err := os.Symlink(filepath.Join("..data", "secret"), r.path); err != nil {
		t.Skipf("no symbolic links: %v", err)
	}
	for _, content := range []string{reloadOld, reloadOld + "\n" + reloadNew} {
		version, link := t.TempDir(), filepath.Join(dir, "..data_tmp")
		require.NoError(t, os.WriteFile(filepath.Join(version, "secret"), []byte(content), 0o600))
		require.NoError(t, os.Symlink(version, link))
		require.NoError(t, os.Rename(link, filepath.Join(dir, "..data")))
		r.settle()
	}
	require.Equal(t, []string{reloadOld + "," + reloadNew}, r.applied)
	require.NotContains(t, r.logged.String(), "WARN")
}

package secretfile

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node/internal/conffile"
)

// followed is a file that held hexSecret when it was opened.
type followed struct {
	t       *testing.T
	path    string
	files   conffile.Files
	logged  logtest.Buffer
	applied chan string // each change, its secrets joined by commas
}

func follow(t *testing.T) *followed {
	f := &followed{t: t, path: filepath.Join(t.TempDir(), "secret"), applied: make(chan string, 10)}
	f.write(hexSecret+"\r\n", 0)
	log := slog.New(slog.NewTextHandler(&f.logged, nil))
	set, err := Open(f.path, log)
	require.NoError(t, err)
	t.Cleanup(set.Follow(&f.files, "secret", log, func(secrets [][]byte) error {
		f.applied <- string(bytes.Join(secrets, []byte(",")))
		return nil
	}))
	time.Sleep(conffile.Poll / 2)
	return f
}

func (f *followed) write(content string, polls int) {
	require.NoError(f.t, os.WriteFile(f.path, []byte(content), 0o600))
	time.Sleep(time.Duration(polls) * conffile.Poll)
}

func TestASecretFileThatIsBeingWrittenIsNotUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t)
		whole := secondSecret + "\n" + hexSecret + "\n"
		for _, n := range []int{0, 8, 20, 33, 53} {
			f.write(whole[:n], 1)
		}
		require.Empty(t, f.logged.String())
		f.write(whole, 5)
		require.Len(t, f.applied, 1)
		require.Equal(t, secondSecret+","+hexSecret, <-f.applied)
		require.Contains(t, f.logged.String(), "new to this node")
		require.NotContains(t, f.logged.String(), secondSecret)
	})
}

func TestABadSecretFileIsLoggedOnceAndChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t)
		for content, says := range map[string]string{"": "is empty", hexSecret + "\nshort\n": "line 2 has 5 bytes", hexSecret[:20]: "cut off"} {
			f.write(content, 5)
			require.Equal(t, 1, f.logged.Count(says))
			require.Contains(t, f.files.Problems()["secret"], says)
		}
		require.NoError(t, os.Remove(f.path))
		time.Sleep(5 * conffile.Poll)
		require.Equal(t, 4, f.logged.Count("cannot be used"))
		require.NoFileExists(t, f.path)
		f.write(hexSecret, 5) // without its line break, which is no cut
		require.Empty(t, f.files.Problems())
		require.Empty(t, f.applied)
	})
}

func TestAReloadedSecretKeepsItsBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const random = "\x01\x02\x03\r\xff\x00 random \x80 bytes\x00"
		f := follow(t)
		f.write(hexSecret+"\n"+random+"\n", 2)
		require.Len(t, f.applied, 1)
		require.Equal(t, hexSecret+","+random, <-f.applied)
	})
}

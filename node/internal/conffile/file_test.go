package conffile_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node/internal/conffile"
)

func parseWord(text string) (word string, err error) {
	err = conffile.Parse(text, "word", conffile.Into(&word, func(s string) (string, error) { return s, nil }))
	return word, err
}

func TestAFileIsReadAsEditorsSaveIt(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	for _, text := range []string{
		"\ufeff# c\r\nword: 007\r\n\x1a", "# c\rword: 007\r", "---\nword: '007' \u00a0\n\t\n---\n", "{\n\t\"word\": \"007\"\n}",
		"\xff\xfe" + strings.Join(strings.Split("word: 007\r\n", ""), "\x00") + "\x00",
	} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		f, err := conffile.Open(path, parseWord)
		require.NoError(t, err, "%q", text)
		require.Equal(t, "007", f.Initial)
	}
}

func TestOnlyWholeAndValidContentsAreApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		path := filepath.Join(dir, "f")
		publish := func(version, text string) { // as the kubelet does
			if runtime.GOOS == "windows" { // links need a privilege, and a link to a directory cannot be swapped
				require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
				return
			}
			require.NoError(t, os.Mkdir(filepath.Join(dir, version), 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(dir, version, "f"), []byte(text), 0o600))
			require.NoError(t, os.Symlink(version, filepath.Join(dir, "..tmp")))
			require.NoError(t, os.Rename(filepath.Join(dir, "..tmp"), filepath.Join(dir, "..data")))
		}
		write := func(text string, polls int) {
			require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
			time.Sleep(time.Duration(polls) * conffile.Poll)
		}
		publish("..1", "word: one\n")
		if runtime.GOOS != "windows" {
			require.NoError(t, os.Symlink("..data/f", path))
		}
		f, err := conffile.Open(path, parseWord)
		require.NoError(t, err)
		var log logtest.Buffer
		var files conffile.Files
		applied := make(chan string, 10)
		defer f.Follow(&files, "f", slog.New(slog.NewTextHandler(&log, nil)), func(w string) error { applied <- w; return nil })()
		time.Sleep(conffile.Poll / 2)

		publish("..2", "word: two\n")
		time.Sleep(2 * conffile.Poll)
		write("", 1)
		write("word: thr", 1)
		write("word: three\n", 2)
		require.Len(t, applied, 2)
		require.Equal(t, []string{"two", "three"}, []string{<-applied, <-applied})
		require.NotContains(t, log.String(), "ERROR")

		for text, want := range map[string]string{"": "is empty", "word: thr": "cut off", "\nwort: x": "line 2: unknown key"} {
			write(text, 5)
			require.Contains(t, files.Problems()["f"], want)
			require.Equal(t, 1, strings.Count(log.String(), want))
		}
		require.NoError(t, os.Remove(path))
		time.Sleep(2 * conffile.Poll)
		require.Contains(t, files.Problems()["f"], "open ")
		write("word: three\n", 2)
		require.Empty(t, files.Problems()["f"])
		require.Empty(t, applied)
	})
}

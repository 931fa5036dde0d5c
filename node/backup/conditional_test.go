//go:build whitebox

package backup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOneOfConcurrentConditionalWritesSucceeds(t *testing.T) {
	for name, put := range map[string]func(d Dir, content string) error{
		"with hard links": func(d Dir, content string) error {
			return d.PutIfAbsent(t.Context(), "shop/.a", strings.NewReader(content), 1)
		},
		"without hard links": func(d Dir, content string) error {
			refuse := func(string, string) error { return errors.ErrUnsupported }
			return d.write(t.Context(), "shop/.a", strings.NewReader(content), 1, exclusively(refuse))
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := Dir(t.TempDir())
			errs := make([]error, 8)
			var wg sync.WaitGroup
			for i := range errs {
				wg.Go(func() { errs[i] = put(d, strconv.Itoa(i)) })
			}
			wg.Wait()
			winner := slices.Index(errs, nil)
			require.GreaterOrEqual(t, winner, 0)
			for _, err := range slices.Delete(errs, winner, winner+1) {
				require.ErrorIs(t, err, fs.ErrExist)
			}
			data, err := os.ReadFile(filepath.Join(string(d), "shop", ".a"))
			require.NoError(t, err)
			require.Equal(t, strconv.Itoa(winner), string(data))
			files, err := os.ReadDir(filepath.Join(string(d), "shop"))
			require.NoError(t, err)
			require.Len(t, files, 1, "no temporary file is left")
		})
	}
}

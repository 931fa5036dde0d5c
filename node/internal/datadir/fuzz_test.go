package datadir

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/test/kit/hostile"
	"github.com/clatter-go/clatter/internal/vfs"
)

// FuzzIdentity: a node.json is read or refused with its path, never replaced when it is
// refused; the name stays, and the boot grows with each start.
func FuzzIdentity(f *testing.F) {
	f.Add([]byte(`{"name":"n","boot":7,"origin":9}`))
	f.Add([]byte(`{"name":"../x","boot":7}`))
	f.Add([]byte(`{"name":"n","boot":18446744073709551614}`))
	f.Add([]byte(`{"name":"n"`))
	f.Add([]byte(``))
	f.Fuzz(func(t *testing.T, b []byte) {
		files := vfs.NewMem()
		require.NoError(t, files.MkdirAll("d"))
		path := filepath.Join("d", identityFile)
		require.NoError(t, vfs.WriteFile(files, path, b))
		var first Identity
		var err error
		hostile.Bounded(t, len(b), func() { first, err = count(files, "d", "", "random") })
		if err != nil {
			require.ErrorContains(t, err, path)
			kept, err := vfs.ReadFile(files, path)
			require.NoError(t, err)
			require.Equal(t, string(b), string(kept))
			return
		}
		require.Regexp(t, address.NameForm, first.Name)
		again, err := count(files, "d", first.Name, "random")
		require.NoError(t, err)
		require.Greater(t, again.Boot, first.Boot)
		require.Equal(t, first.Origin, again.Origin)
	})
}

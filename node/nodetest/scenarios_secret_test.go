package nodetest_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// A leaked secret is replaced while the cluster works: nodes with the files of two rounds
// that follow each other let each other in, and at last the old secret opens nothing.
func TestASecretIsChangedWhileTheClusterWorks(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const leaked, fresh = "the one that has leaked", "the one that takes its place"
		dir := t.TempDir()
		file := func(i int) string { return filepath.Join(dir, fmt.Sprint(i)) }
		write := func(i int, lines string) { require.NoError(t, os.WriteFile(file(i), []byte(lines), 0o600)) }
		for i := range 4 {
			write(i, leaked)
		}
		c := nodetest.New(t, 4, nodetest.Configure(func(i int, c *node.Config) {
			c.Secret, c.SecretFile, c.NonVoter = "", file(i), i == 3
			expect3(i, c)
		}))
		for round, lines := range []string{leaked + "\n" + fresh, fresh + "\n" + leaked + "\n", fresh} {
			for i := range 3 {
				write(i, lines)
				c.Crash(i)
				put(t, c.Node((i+1)%3), "k", fmt.Sprint("the others go on in round ", round))
				c.Restart(i)
				require.NoError(t, c.Node(i).Ready(limited(t)))
				put(t, c.Node(i), "k", fmt.Sprint("and so does it in round ", round))
			}
		}
		var err error
		for tries := 0; !errors.Is(err, node.ErrRefused); tries++ { // once it has asked one of them again
			require.Less(t, tries, 6, "it was forgotten: %v", err)
			err = c.Node(3).Ready(limited(t))
		}
		require.ErrorContains(t, err, "have another Secret, SecretFile, TLS or Cluster")
	})
}

package nodetest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestASecretIsRotatedByEditingFiles(t *testing.T) {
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
		c := nodetest.New(t, 4, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.Secret, cfg.SecretFile, cfg.NonVoter = "", file(i), i == 3
			expect3(i, cfg)
		}))
		hold, err := c.Node(1).Mutex("m").Lock(limited(t))
		require.NoError(t, err)
		for _, lines := range []string{leaked + "\n" + fresh, fresh + "\n" + leaked, fresh} {
			for i := range 3 {
				write(i, lines)
				for range 3 {
					time.Sleep(2 * time.Second)
					for j := range 3 {
						put(t, c.Node(j), "k", "v")
					}
				}
			}
		}
		require.True(t, hold.Valid())
		_, err = c.Node(3).KV("").Get(limited(t), "k")
		require.Error(t, err, "the node that has only the old secret is shut out")

		write(3, fresh)
		time.Sleep(30 * time.Second)
		put(t, c.Node(3), "k", "back without a restart")
	})
}

func TestReadySaysWhatKeepsANodeOut(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		missing := filepath.ToSlash(filepath.Join(t.TempDir(), "peers.txt"))
		c := nodetest.Empty(t, 4, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.Join, cfg.Expect = cfg.Join[:1], 0
			switch i {
			case 0:
				cfg.Expect = 1
			case 1:
				cfg.Secret = strings.Repeat("x", 32)
			case 2:
				cfg.Cluster = "other"
			case 3:
				cfg.Join = []string{"file://" + missing + ", [::1]:7946"}
			}
		}))
		for i := range 4 {
			require.NoError(t, c.Begin(t.Context(), i))
		}
		require.ErrorContains(t, c.Node(1).Ready(limited(t)), c.At(0)+" has a different secret")
		require.ErrorContains(t, c.Node(2).Ready(limited(t)), c.At(0)+` has the same secret, but its cluster name is not "other"`)
		err := c.Node(3).Ready(limited(t))
		require.ErrorContains(t, err, missing+`": the file does not exist`)
		require.ErrorContains(t, err, "[::1]:7946 has another IP version")
	})
}

func TestAClusterFormsFromAddressesAsTheEnvironmentGivesThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(func(i int, cfg *node.Config) {
			host, _, _ := strings.Cut(cfg.Listen, ":")
			cfg.Advertise = " " + host + "\r\n"
			cfg.Join = [][]string{{strings.Join(cfg.Join, " ")}, {`"` + strings.Join(cfg.Join, ",") + `"`}, strings.Split(strings.Join(cfg.Join, ", ")+",", ",")}[i]
		}))
		for i := range 3 {
			require.Equal(t, c.At(i), c.Node(i).Addr())
			put(t, c.Node(i), "k", "v")
		}
	})
}

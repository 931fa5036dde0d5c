package nodetest_test

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestAFinalizeAfterWithoutAUnitIsRefused(t *testing.T) {
	_, err := node.Start(t.Context(), node.Config{FinalizeAfter: 30})
	require.ErrorContains(t, err, "FinalizeAfter: 30ns: use 1s or more")
}

func TestASecretInPlaceOfItsPathIsRefusedAndNotShown(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, secret := range []string{strings.Repeat("5e", 32), strings.Repeat("q+", 21) + "A=", strings.Repeat("5e", 16) + "\n"} {
		_, err := node.Start(t.Context(), node.Config{SecretFile: secret})
		require.ErrorContains(t, err, "set Secret instead")
		require.NotContains(t, err.Error(), secret[:16])
	}
	created, err := os.ReadDir(".")
	require.NoError(t, err)
	require.Empty(t, created)
}

func TestOnlyABootstrapIsLoggedAsOne(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log notes
		c := nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) }))
		const line = "a new, empty one was bootstrapped"
		synctest.Wait()
		require.Equal(t, 3, strings.Count(log.String(), line))
		c.Crash(0, 1, 2)
		c.Wipe(2)
		c.Restart(0, 1, 2)
		require.Equal(t, 3, strings.Count(log.String(), line))
	})
}

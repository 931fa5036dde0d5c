package node

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/configtable"
	"github.com/clatter-go/clatter/node/internal/setting"
)

func TestEveryVariableRefusesACommentAlone(t *testing.T) {
	for _, name := range configtable.Variables() {
		t.Run(name, func(t *testing.T) {
			for _, comment := range []string{"# required, see the wiki", "  #see-the-wiki-for-this", `"" # see the wiki, key=value`} {
				t.Setenv(setting.Prefix+name, comment)
				cfg, err := ConfigFromEnv()
				switch name {
				case "SECRET":
					require.NoError(t, err)
					_, err = Start(t.Context(), Config{Secret: cfg.Secret})
				case "BACKUP_KEY":
					require.NoError(t, err)
					_, err = cfg.Backups.keys()
					require.ErrorAs(t, err, new(*ConfigError), comment)
					continue
				}
				require.ErrorContains(t, err, "a comment", comment)
				require.NotContains(t, err.Error(), "wiki")
			}
		})
	}
}

func TestValuesThatBeginWithAHashAreAccepted(t *testing.T) {
	t.Setenv("CLATTER_SECRET", "#k9$Lq2xZ7vB4nR8tW1")
	t.Setenv("CLATTER_ZONE", "#3 east")
	t.Setenv("CLATTER_DIR", "./#data")
	cfg, err := ConfigFromEnv()
	require.NoError(t, err)
	cfg = cfg.withDefaults()
	require.NoError(t, cfg.check())

	require.NoError(t, setting.CheckNoComment("export-queues", "#general,#random"))
	require.Error(t, setting.CheckNoComment("export-read", "# prefixes, *"))
}

func TestACommentInUseAsTheSecretRotatesAsTheErrorSays(t *testing.T) {
	for _, comment := range []string{"# required, the same on all hosts", ` # see "Secrets" in the wiki`, "#change-me-before-use"} {
		cfg := Config{Secret: comment}.withDefaults()
		require.ErrorContains(t, cfg.check(), `insecure "THE TEXT"`)

		path := filepath.Join(t.TempDir(), "secret")
		require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, "insecure %q\n%s\n", comment, hexSecret), 0o600))
		secrets, err := secretsOf(&Config{SecretFile: path, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		require.Equal(t, [][]byte{[]byte(comment), []byte(hexSecret)}, secrets.Current())
	}
}

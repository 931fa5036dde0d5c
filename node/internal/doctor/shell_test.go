package doctor

import (
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var powerShellWords = map[string]string{
	"mail":                     `mail`,
	"--secret-file":            `--secret-file`,
	"10.0.0.1:7946":            `10.0.0.1:7946`,
	"0x10":                     `0x10`,
	"a:1,b:2":                  `"a:1,b:2"`,
	`C:\app\secret`:            `"C:\app\secret"`,
	`C:\Program Files\a b.pem`: `"C:\Program Files\a b.pem"`,
	"@team":                    `"@team"`,
	"-a.b":                     `"-a.b"`,
	"ada's; #1 & (2)!":         `"ada's; #1 & (2)!"`,
	"$HOME `n":                 `"$([char]36)HOME $([char]96)n"`,
	`a "b" “c”`:                `"a $([char]34)b$([char]34) $([char]8220)c$([char]8221)"`,
	"é\t\x1b\U000E0001":        `"é$([char]9)$([char]27)$([char]56128)$([char]56321)"`,
}

func TestWordsAreQuotedForPowerShell(t *testing.T) {
	t.Parallel()
	for word, quoted := range powerShellWords {
		require.Equal(t, quoted, quoteForPowerShell(word))

		line := "'clatter queues resume " + quoted + "'"
		require.Equal(t, line, commandLine.FindString(line+" or 'clatter status'"))
	}
}

func TestPowerShellPassesQuotedWordsToAProgramUnchanged(t *testing.T) {
	const resultEnv = "CLATTER_ARGUMENTS_FILE"
	if path := os.Getenv(resultEnv); path != "" {
		received, err := json.Marshal(os.Args[3:])
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, received, 0o600))
		return
	}

	testsize.Large(t)
	pwsh, err := exec.LookPath("pwsh")
	if err != nil {
		t.Skip("needs PowerShell 7")
	}

	var words []string
	line := []string{"&", quoteForPowerShell(os.Args[0]), quoteForPowerShell("-test.run=^" + t.Name() + "$"), "--"}
	for word := range powerShellWords {
		words, line = append(words, word), append(line, quoteForPowerShell(word))
	}

	result := t.TempDir() + "/arguments"
	cmd := exec.CommandContext(t.Context(), pwsh, "-NoProfile", "-Command", strings.Join(line, " "))
	cmd.Env = append(os.Environ(), resultEnv+"="+result, "POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)

	received, err := os.ReadFile(result)
	require.NoError(t, err)
	want, err := json.Marshal(words)
	require.NoError(t, err)
	require.JSONEq(t, string(want), string(received))
}

package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/doctor"
)

// advisedCommands returns every command line in the source of package doctor, with name in place of
// the arguments that are known only at run time.
func advisedCommands(t *testing.T, name string) (lines []string) {
	t.Helper()
	literal := func(e ast.Node) string {
		lit, ok := e.(*ast.BasicLit)
		if !ok || lit.Kind != token.STRING {
			return ""
		}
		text, err := strconv.Unquote(lit.Value)
		require.NoError(t, err)
		return text
	}
	quoted := regexp.MustCompile(`'clatter [^']+'`)
	files, err := filepath.Glob("../../internal/doctor/*.go")
	require.NoError(t, err)
	for _, path := range files {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		require.NoError(t, err)
		for n := range ast.Preorder(file) {
			lines = append(lines, quoted.FindAllString(literal(n), -1)...)
			if call, ok := n.(*ast.CallExpr); ok {
				if fn, ok := call.Fun.(*ast.Ident); ok && fn.Name == "Command" {
					lines = append(lines, doctor.Command(literal(call.Args[0]), slices.Repeat([]string{name}, len(call.Args)-1)...))
				}
			}
		}
	}
	return lines
}

func TestEveryCommandThatDoctorAdvisesIsAcceptedAsPrinted(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("the command lines are split by bash")
	}
	for _, name := range []string{"mail", "-mail", "night mail; #1 *", "ada's \"$mail\"!\\\t1é"} {
		lines := advisedCommands(t, name)
		require.Greater(t, len(lines), 40)
		script := `clatter() { printf '%s\0' "$@"; echo; }`
		for _, line := range lines {
			script += "\n" + line[1:len(line)-1]
		}
		split := exec.CommandContext(t.Context(), "bash", "-c", script)
		split.Dir = t.TempDir()
		out, err := split.Output()
		require.NoError(t, err)
		received := strings.Split(strings.TrimSuffix(string(out), "\x00\n"), "\x00\n")
		require.Len(t, received, len(lines))
		for i, line := range lines {
			a := &app{stdout: io.Discard, stderr: io.Discard}
			cmd, rest, err := a.rootCommand().Find(strings.Split(received[i], "\x00"))
			require.NoError(t, err, line)
			cmd.InitDefaultHelpFlag()
			require.NoError(t, cmd.ParseFlags(rest), line)
			args := cmd.Flags().Args()
			for _, arg := range args {
				require.Contains(t, []string{name, "clatter.backup"}, arg, "%s has a placeholder, or a name that the shell changes", line)
			}
			if !cmd.Flags().Changed("help") {
				require.NoError(t, cmd.ValidateArgs(args), line)
				require.NoError(t, cmd.ValidateRequiredFlags(), line)
			}
		}
	}
}

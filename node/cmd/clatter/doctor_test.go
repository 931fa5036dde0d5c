package main

import (
	"context"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/doctor"
	"github.com/clatter-go/clatter/workqueue"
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
		if strings.HasSuffix(path, "_test.go") || filepath.Base(path) == "command.go" { // which has only the syntax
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
				if fn, ok := call.Fun.(*ast.Ident); ok && fn.Name == "keyCommand" {
					lines = append(lines, doctor.Command(literal(call.Args[0])+" --key acme", name))
				}
			}
		}
	}
	return lines
}

func TestEveryCommandThatDoctorAdvisesIsAcceptedAsPrinted(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	if _, err := exec.LookPath("bash"); err != nil || runtime.GOOS == "windows" {
		t.Skip("the command lines are split by bash, and on Windows they are quoted for PowerShell")
	}
	for _, name := range []string{"mail", "-mail", "ada's 'clatter mail'; #1 *", "ada's \"$mail\"!\\\t1é"} {
		lines := advisedCommands(t, name)
		require.Greater(t, len(lines), 40)
		script := `clatter() { printf '%s\0' "$@"; echo; }`
		for _, line := range lines {
			line = doctor.WithFlags(line, []string{"--cluster", name})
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
				require.Equal(t, name, arg, "%s has a placeholder, or a name that the shell changes", line)
			}
			if !cmd.Flags().Changed("help") {
				require.Equal(t, name, a.conn.cluster, line)
				require.NoError(t, cmd.ValidateArgs(args), line)
				require.NoError(t, cmd.ValidateRequiredFlags(), line)
			}
		}
	}
}

// paste runs each command in a text in bash, with the variables of s, and returns how many there were.
func (s shell) paste(t *testing.T, text string) int {
	t.Helper()
	bash, err := exec.LookPath("bash")
	if err != nil || runtime.GOOS == "windows" {
		t.Skip("the commands are run by bash, and on Windows they are quoted for PowerShell")
	}
	lines := regexp.MustCompile(`'(clatter (?:"[^"]*"|[^'])*)'`).FindAllStringSubmatch(text, -1)
	for _, line := range lines {
		cmd := s.command("-c", `clatter() { "$0" --yes "$@"; }; `+line[1], binary)
		cmd.Path, cmd.Args[0], cmd.Dir = bash, bash, t.TempDir()
		r := start(t, cmd).wait(t)
		require.Equal(t, exitOK, r.code, "%s\n%s", line[1], r.stderr)
	}
	return len(lines)
}

func TestPastedAdviceReachesTheSameClusterAndEndsTheFindings(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 1)
	const name = "ada's mail"
	q, err := workqueue.Open[string](c.node(t), name, workqueue.Config{MaxAttempts: 1})
	require.NoError(t, err)
	_, err = q.Submit(t.Context(), "")
	require.NoError(t, err)
	working, stop := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		_ = q.Handle(working, func(context.Context, *workqueue.Task[string]) error { return errors.New("refused") }, workqueue.Workers{N: 1})
	}()
	eventually(t, "the task is dead", func() bool { return c.finds(t, "dead_tasks") })
	stop()
	<-stopped
	c.ok(t, "queues", "pause", name)
	c.ok(t, "queues", "set", name, "--concurrency=2")

	addr := c.agents[0].Addr
	typed := shell{}.run(t, "doctor", "--addr", addr, "--secret", testSecret, "--timeout", patience.String())
	require.Contains(t, typed.stdout, "'clatter --addr "+addr+` queues resume "ada's mail"'`)
	require.Contains(t, typed.stdout, "The secret is not shown")
	require.NotContains(t, typed.stdout+typed.stderr, testSecret)
	require.NotContains(t, c.run(t, "doctor", "--secret", testSecret, "-o=json").stdout, testSecret)

	file := filepath.Join(t.TempDir(), "the secret")
	require.NoError(t, os.WriteFile(file, []byte(testSecret), 0o600))
	bare := shell{}.with("CLATTER_TIMEOUT=" + patience.String())
	require.Equal(t, 6, bare.paste(t, bare.with("CLATTER_ADDR="+addr).run(t, "doctor", "--secret-file", file).stdout))
	require.NotContains(t, c.run(t, "doctor").stdout, name)
}

func TestTheAdviceForASemaphoreSparesALockOfTheSameName(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 1)
	n := c.node(t)
	hold, err := n.Mutex("db").Lock(t.Context())
	require.NoError(t, err)
	_, err = n.Semaphore("db", 1).Acquire(t.Context(), 1)
	require.NoError(t, err)

	d := doctor.New(n)
	var s *doctor.Survey
	eventually(t, "the report has the semaphore", func() bool {
		s, err = d.Survey(t.Context())
		return err == nil && s.State != nil && len(s.State.Semaphores.First) == 1
	})
	stuck := &s.State.Semaphores.First[0] // as it would be after an hour
	stuck.Holders[0].Since = time.Now().Add(-time.Hour)
	stuck.Waiters, stuck.Waiting = []lock.Owner{stuck.Holders[0]}, 1
	findings, err := d.Examine(t.Context(), s)
	require.NoError(t, err)
	i := slices.IndexFunc(findings, func(f doctor.Finding) bool { return f.Check == "lock_wait" })
	require.GreaterOrEqual(t, i, 0)
	require.Equal(t, 1, c.paste(t, findings[i].Action))

	info, err := n.Semaphore("db", 1).Info(t.Context())
	require.NoError(t, err)
	require.True(t, info.Holding == 0 || info.Holders[0].Ending, "the semaphore is revoked")
	info, err = n.Mutex("db").Info(t.Context())
	require.NoError(t, err)
	require.Len(t, info.Holders, 1)
	require.Equal(t, hold.Token(), info.Holders[0].Token)
	require.False(t, info.Holders[0].Ending)
}

package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/node"
)

const (
	patience = 4 * time.Minute // only ends a test that hangs
	token    = "0123456789abcdef"
)

var clatter string // the binary

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "clients")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if clatter, err = proc.Build(dir, "node/cmd/clatter"); err != nil {
		log.Panic(err)
	}
	m.Run()
}

func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// launch runs a command until the test ends, and returns a function that reads its next line.
func launch(t *testing.T, cmd *exec.Cmd) (*proc.Process, func() string) {
	p := proc.Start(t, cmd)
	return p, func() string {
		line, err := p.Line()
		require.NoError(t, err)
		return line
	}
}

func start(t *testing.T, name string, args ...string) (*proc.Process, func() string) {
	return launch(t, exec.Command(name, args...))
}

// run returns what a program prints, followed by its error.
func run(t *testing.T, name string, args ...string) string {
	out, err := exec.CommandContext(limited(t), name, args...).CombinedOutput()
	if err != nil {
		return fmt.Sprint(string(out), err)
	}
	return string(out)
}

type agent struct {
	Name, Addr, API string
	process         *proc.Process
}

// launchAgent returns a function that waits until the agent serves.
func launchAgent(t *testing.T, args ...string) func() agent {
	if !slices.Contains(args, "--dir") && !slices.Contains(args, "--join") {
		args = append([]string{"--dir", t.TempDir()}, args...)
	}
	p, next := start(t, clatter, append([]string{"agent", "--output", "json", "--listen", "127.0.0.1:0", "--api", "127.0.0.1:0"}, args...)...)
	return func() agent {
		text := next()
		for !json.Valid([]byte(text)) {
			text += next()
		}
		a := agent{process: p}
		require.NoError(t, json.Unmarshal([]byte(text), &a))
		return a
	}
}

func startAgent(t *testing.T, args ...string) agent { return launchAgent(t, args...)() }

func (a agent) url(method string) string { return a.API + "/clatter.v1.Clatter/" + method }

func tokenFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "tokens")
	require.NoError(t, os.WriteFile(path, []byte("worker "+token+"\n"), 0o600))
	return path
}

// join starts a Go node without a vote in the agents' cluster.
func join(t *testing.T, agents ...agent) *node.Node {
	cfg := node.Config{Listen: "127.0.0.1:0", NonVoter: true, Logger: slog.New(slog.DiscardHandler)}
	for _, a := range agents {
		cfg.Join = append(cfg.Join, a.Addr)
	}
	n, err := node.Start(limited(t), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	return n
}

// language is one of the clients under examples/clients.
type language struct {
	name, extension string
	command         []string
}

var languages = []language{{"py", ".py", []string{"python3", "-u"}}, {"js", ".mjs", []string{"node"}}}

func inEachLanguage(t *testing.T, test func(*testing.T, language)) {
	t.Parallel()
	for _, l := range languages {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			test(t, l)
		})
	}
}

func readFile(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func (l language) source(t *testing.T) string {
	return readFile(t, "../../../../examples/clients/clatter"+l.extension)
}

// program returns the command for a program beside a copy of the client, as a user would install it.
// Each fault replaces a piece of that copy.
func (l language) program(t *testing.T, source string, faults map[string]string, args ...string) *exec.Cmd {
	client := l.source(t)
	for correct, faulty := range faults {
		require.Equal(t, 1, strings.Count(client, correct), "the place for a fault: %s", correct)
		client = strings.Replace(client, correct, faulty, 1)
	}
	dir := t.TempDir()
	main := filepath.Join(dir, "main"+l.extension)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "clatter"+l.extension), []byte(client), 0o600))
	require.NoError(t, os.WriteFile(main, []byte(source), 0o600))
	cmd := exec.Command(l.command[0], l.command[1:]...)
	cmd.Args = append(append(cmd.Args, main), args...)
	return cmd
}

// longTTL keeps a session open however slow the machine is.
const longTTL = 10 * time.Minute

// probe runs probe.py or probe.mjs, and returns a function that reads its next line.
func (l language) probe(t *testing.T, feature, name string, ttl time.Duration, agents []string, env ...string) (*proc.Process, func() string) {
	cmd := l.program(t, readFile(t, "probe"+l.extension), nil, append([]string{feature, name, fmt.Sprint(ttl.Milliseconds())}, agents...)...)
	cmd.Env = append(os.Environ(), env...)
	return launch(t, cmd)
}

// worker runs worker.py or worker.mjs, and returns a function that closes its client and waits for its end.
func (l language) worker(t *testing.T, dir string, faults map[string]string, agents []string) (stop func() error) {
	cmd := l.program(t, readFile(t, "worker"+l.extension), faults, append([]string{dir, token}, agents...)...)
	input, err := cmd.StdinPipe()
	require.NoError(t, err)
	p := proc.Start(t, cmd)
	return func() error {
		require.NoError(t, input.Close())
		return p.Wait()
	}
}

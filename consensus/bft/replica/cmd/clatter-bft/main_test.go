package main

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

const (
	asCommand = "CLATTER_BFT_TEST_AS_COMMAND"
	patience  = 3 * time.Minute
)

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		main()
	}
	os.Exit(m.Run())
}

// typed runs a command line in which @ stands for dir.
func typed(t *testing.T, dir, line string) (status int, stdout, stderr string) {
	var out, errs bytes.Buffer
	status = execute(t.Context(), arguments(dir, line), &out, &errs)
	return status, out.String(), errs.String()
}

func arguments(dir, line string) []string {
	args := strings.Fields(line)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "@", dir+string(filepath.Separator))
	}
	return args
}

func succeed(t *testing.T, dir, line string) string {
	t.Helper()
	status, stdout, stderr := typed(t, dir, line)
	require.Zero(t, status, stderr)
	return stdout
}

// edit copies a file, and replaces each old text by the new one that follows it.
func edit(t *testing.T, dir, from, to string, pairs ...string) {
	file, err := os.ReadFile(filepath.Join(dir, from))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, to), []byte(strings.NewReplacer(pairs...).Replace(string(file))), 0o600))
}

func TestTheDemoPrintsWhatTheManualShows(t *testing.T) {
	tmp := t.TempDir()
	t.Setenv("TMPDIR", tmp)
	out := succeed(t, "", "demo")
	manual, err := os.ReadFile("../../../../../docs/guides/byzantine.md")
	require.NoError(t, err)
	assert.Contains(t, string(manual), "```text\n"+out+"```")
	left, err := os.ReadDir(tmp)
	require.NoError(t, err)
	assert.Empty(t, left)
}

func TestMistypedInputGetsAClearErrorAndChangesNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	assert.Contains(t, succeed(t, dir, "init @"), "--dir r1.data --new")
	var addrs []string // the test's own, in case a command gets further than it should
	for port := 7400; port < 7408; port++ {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer func() { _ = l.Close() }()
		addrs = append(addrs, fmt.Sprint("127.0.0.1:", port), l.Addr().String())
	}
	edit(t, dir, "charter", "charter", addrs...)
	key := succeed(t, dir, "pubkey @r1.key")
	edit(t, dir, "charter", "next", "version 1", "version 2")
	edit(t, dir, "charter", "skips", "version 1", "version 3")
	edit(t, dir, "charter", "typo", "replica r2", "replcia r2")
	edit(t, dir, "next", "two", "replica r1", "replica s1", "replica r2", "replica s2")
	succeed(t, dir, "approve --charter @charter --key @r1.key --out @r1.ok @next")

	for _, c := range []struct {
		line   string
		status int
		want   string
	}{
		{"dmeo", 2, "Did you mean this? demo"},
		{"demo now", 2, `unexpected argument "now"`},
		{"demo --\x1b[2J", 2, `\x1b[2J`},
		{"keygen", 2, "FILE is missing"},
		{"keygen @r1.key", 1, "exists already"},
		{"keygen @no/such.key", 1, "such.key"},
		{"pubkey @charter", 1, "invalid key"},
		{"check @typo", 1, "replcia"},
		{"check @missing", 1, "missing"},
		{"init @", 1, "is not empty"},
		{"init @new --replicas 3", 1, "4 to 13"},
		{"init @new --replicas four", 2, "--replicas"},
		{"init @new --port 65535", 1, "--port"},
		{"init @new --members a,a", 1, "used twice"},
		{"init @new --members ../a", 1, "file name"},
		{"run --charter @charter --key @r1.key", 2, `"dir" not set`},
		{"run --charter @charter --key @r1.key --dir @new", 1, "holds no replica"},
		{"check @r1.ok", 1, "is it an approval"},
		{"init @new --host 0.0.0.0", 1, "cannot be dialed"},
		{"approve --charter @next --key @r1.key --out @new @next", 1, "already in force"},
		{"run --chatrer @charter", 2, "--chatrer"},
		{"run --charter @r1.key --key @charter --dir @new", 1, "invalid charter"},
		{"run --charter @charter --key @alice.key --dir @new", 1, "not that of a replica"},
		{"run --charter @charter --key @r1.key --dir @", 1, "needs an empty directory"},
		{"run --charter @charter --key @r1.key --dir @new --timeout 200", 2, "must be a duration like"},
		{"run --charter @charter --key @r1.key --dir @new --timeout -1s", 1, "between 10ms and 1m"},
		{"run --charter @charter --key @r1.key --dir @new --listen 7400", 1, "--listen"},
		{"approve --charter @charter --key @alice.key --out @new @next", 1, "not the key of a replica"},
		{"approve --charter @charter --key @r1.key --out @new @skips", 1, "version 2 follows"},
		{"approve --charter @charter --key @r1.key --out @new @two", 1, "changes 2 replicas"},
		{"approve --charter @charter --key @r1.key --out @r1.key @next", 1, "exists already"},
		{"amend --charter @charter --key @alice.key @next", 2, "APPROVAL is missing"},
		{"amend --charter @charter --key @alice.key @next @r1.key", 1, "is not an approval"},
		{"amend --charter @charter --key @alice.key @next @r1.ok @r1.ok @r1.ok", 1, "repeats an earlier one"},
	} {
		status, stdout, stderr := typed(t, dir, c.line)
		assert.Equal(t, c.status, status, c.line)
		assert.Empty(t, stdout, c.line)
		assert.Contains(t, stderr, c.want, c.line)
		assert.NotContains(t, stderr, "\x1b", c.line)
		assert.NoDirExists(t, filepath.Join(dir, "new"), c.line)
		assert.NoFileExists(t, filepath.Join(dir, "new"), c.line)
	}
	assert.Equal(t, key, succeed(t, dir, "pubkey @r1.key"))
	assert.NoFileExists(t, filepath.Join(dir, "lock"))
}

// spawn starts "clatter-bft run" in a process of its own.
func spawn(t *testing.T, dir, charter, name string, flags ...string) *proc.Process {
	line := fmt.Sprintf("run --charter @%s --key @%s.key --dir @%[2]s.data", charter, name)
	cmd := exec.Command(os.Args[0], append(arguments(dir, line), flags...)...)
	cmd.Env = append(os.Environ(), asCommand+"=1")
	return proc.Start(t, cmd)
}

func TestAnOperatorSurvivesKillsAndReplacesAReplica(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs a loopback address of its own, so that no other test can take its ports")
	}
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	dir := t.TempDir()
	host := net.IPv4(127, byte(1+rand.N(250)), byte(rand.N(250)), byte(1+rand.N(250)))
	succeed(t, dir, fmt.Sprintf("init @ --host %s --port 17400", host))
	running := map[string]*proc.Process{}
	for _, name := range []string{"r1", "r2", "r3", "r4"} {
		running[name] = spawn(t, dir, "charter", name, "--new")
	}
	charter, err := bft.ReadCharter(filepath.Join(dir, "charter"))
	require.NoError(t, err)
	key, err := bft.ReadKey(filepath.Join(dir, "alice.key"))
	require.NoError(t, err)
	client, err := bft.Dial(ctx, charter, key, bft.WithSessionTTL(time.Minute), bft.WithLogger(slog.New(slog.DiscardHandler)))
	require.NoError(t, err)
	defer func() { _ = client.Close() }()
	var count int64
	add := func(times int) {
		for range times {
			got, err := client.Counter("n").Add(ctx, 1)
			if count++; !assert.NoError(t, err) || !assert.Equal(t, count, got) {
				return
			}
		}
	}
	add(3)

	// All four are killed in the middle of the writes.
	for _, p := range running {
		require.Eventually(t, func() bool { return p.Stderr.Count("msg=status") > 0 }, patience, 10*time.Millisecond)
	}
	status, _, stderr := typed(t, dir, "run --charter @charter --key @r1.key --dir @r1.data")
	assert.Equal(t, 1, status)
	assert.Contains(t, stderr, "is in use")
	var writer sync.WaitGroup
	writer.Go(func() { add(30) })
	time.Sleep(rand.N(100 * time.Millisecond))
	for _, p := range running {
		_ = p.Signal(os.Kill)
	}
	for name, p := range running {
		p.Kill()
		running[name] = spawn(t, dir, "charter", name)
	}
	writer.Wait()

	// r5 takes the place of r4.
	running["r4"].Kill()
	oldKey, newKey := succeed(t, dir, "pubkey @r4.key"), succeed(t, dir, "keygen @r5.key")
	edit(t, dir, "charter", "next", "version 1", "version 2", "replica r4", "replica r5", strings.TrimSpace(oldKey), strings.TrimSpace(newKey))
	for _, name := range []string{"r1", "r2", "r3"} {
		changes := succeed(t, dir, fmt.Sprintf("approve --charter @charter --key @%s.key --out @%[1]s.ok @next", name))
		assert.Regexp(t, `(?s)^- version 1\n- replica r4 [^\n]*\n\+ version 2\n\+ replica r5 [^\n]*\nWrote`, changes)
	}
	edit(t, dir, "r1.ok", "r1.ok", "\n", " \r\n\r\n", "A", "A\r\n")
	assert.Contains(t, succeed(t, dir, "amend --charter @charter --key @bob.key --timeout 3m @next @r1.ok @r2.ok @r3.ok"), "Version 2")
	for _, current := range []string{"charter", "next"} {
		assert.Contains(t, succeed(t, dir, "amend --charter @"+current+" --key @bob.key --timeout 3m @next @r1.ok @r2.ok @r3.ok"), "in force")
	}
	r5 := spawn(t, dir, "next", "r5", "--new")
	require.Eventually(t, func() bool { return r5.Stderr.Count("restored a checkpoint") > 0 }, patience, 10*time.Millisecond)

	// From here on there is no quorum without r5.
	require.Eventually(t, func() bool { return running["r1"].Stderr.Count("msg=status") > 0 }, patience, 10*time.Millisecond)
	require.NoError(t, running["r1"].Stop(syscall.SIGTERM))
	add(3)
}

// Package clients calls agents with programs in other languages. Run it with .ci/run api.
package clients

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

var clatter string // the binary

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "clients")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	clatter = filepath.Join(dir, "clatter")
	if out, err := exec.Command("go", "build", "-o", clatter, "../../../cmd/clatter").CombinedOutput(); err != nil {
		log.Panicf("%v: %s", err, out)
	}
	m.Run()
}

// start runs a program until the test ends, and returns a function that reads its next line.
func start(t *testing.T, name string, args ...string) (*exec.Cmd, func() string) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	t.Cleanup(func() { cancel(); _ = cmd.Wait() })
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	lines := bufio.NewScanner(out)
	return cmd, func() string {
		require.True(t, lines.Scan(), "%s has ended", name)
		return lines.Text()
	}
}

// run returns what a program prints, followed by its error.
func run(t *testing.T, name string, args ...string) string {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	if err != nil {
		return fmt.Sprint(string(out), err)
	}
	return string(out)
}

type agent struct {
	Name, Addr, API string
	cmd             *exec.Cmd
}

func startAgent(t *testing.T, args ...string) agent {
	cmd, next := start(t, clatter, append([]string{"agent", "--output", "json", "--listen", "127.0.0.1:0", "--api", "127.0.0.1:0"}, args...)...)
	text := next()
	for !json.Valid([]byte(text)) {
		text += next()
	}
	a := agent{cmd: cmd}
	require.NoError(t, json.Unmarshal([]byte(text), &a))
	return a
}

func (a agent) url(method string) string { return a.API + "/clatter.v1.Clatter/" + method }

func TestTheExamplesOfTheManualWork(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	page, err := os.ReadFile("../../../../docs/api.md")
	require.NoError(t, err)
	example := func(first string) string {
		code := regexp.MustCompile("(?m)^" + first + "[^`]*").FindString(string(page))
		require.Contains(t, code, "localhost:7950")
		return strings.ReplaceAll(code, "localhost:7950", a.API)
	}
	require.Regexp(t, `(?s)"id":.*"value": "1"`, run(t, "sh", "-ec", example("curl ")))
	require.Regexp(t, `^mail to ops@example.com under token \d+\n$`, run(t, "python3", "-c", example("import ")))
	require.Contains(t, run(t, "curl", "-s", "-d", "{}", a.url("Get")), "Content-Type: application/json")
	require.Contains(t, run(t, "grpcurl", "-v", "-plaintext", "-d", `{"key":"k"}`, a.API, "clatter.v1.Clatter/Get"), "clatter-outcome: not-applied")
}

func TestWatchesFollowAHealthCheckUntilTheAgentLeaves(t *testing.T) {
	t.Parallel()
	a, db := startAgent(t), httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer db.Close()
	_, curl := start(t, "curl", "-sN", "--json", `{"name":"db"}`, a.url("WatchService"))
	_, grpcurl := start(t, "grpcurl", "-plaintext", "-d", `{"name":"db"}`, a.API, "clatter.v1.Clatter/WatchService")
	require.JSONEq(t, `{"instances":[]}`, curl())
	require.Equal(t, "{}", grpcurl())
	var s struct{ Session string }
	require.NoError(t, json.Unmarshal([]byte(run(t, "curl", "-s", "--json", `{"ttlMs":600000}`, a.url("OpenSession"))), &s))
	register := fmt.Sprintf(`{"session":%q,"name":"db","addr":%q,"checks":[{"http":%q,"everyMs":100}]}`, s.Session, db.Listener.Addr(), db.URL)
	require.Contains(t, run(t, "curl", "-s", "--json", register, a.url("RegisterService")), `"registration"`)
	require.Contains(t, curl(), db.Listener.Addr().String())
	require.Contains(t, grpcurl()+grpcurl(), "instances")
	db.Close()
	require.JSONEq(t, `{"instances":[]}`, curl())
	require.NoError(t, a.cmd.Process.Signal(syscall.SIGTERM))
	require.Contains(t, curl(), `"reason":"closing"`)
	require.NoError(t, a.cmd.Wait())
}

const webURI = "URI:spiffe://example.org/node/web"

// certify writes a self-signed certificate to path.pem, and its key to path.key.
func certify(t *testing.T, path, san string) {
	t.Log(run(t, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN="+filepath.Base(path),
		"-addext", "subjectAltName="+san, "-out", path+".pem", "-keyout", path+".key"))
}

func TestTLSFilesAreReloadedOnceTheyMatch(t *testing.T) {
	t.Parallel()
	dir := t.TempDir() + "/"
	install := func(from, to string) { require.Empty(t, run(t, "cp", dir+from, dir+to)) }
	for _, age := range []string{"old", "new"} {
		certify(t, dir+age, "IP:127.0.0.1")
		certify(t, dir+age+"-web", webURI)
	}
	install("old.pem", "cert")
	install("old.key", "key")
	install("old-web.pem", "ca")
	a := startAgent(t, "--api-tls-cert", dir+"cert", "--api-tls-key", dir+"key", "--api-tls-ca", dir+"ca")
	serves := func(server, client string) bool {
		return strings.Contains(run(t, "curl", "-s", "--cacert", dir+server+".pem", "--cert", dir+client+".pem", "--key", dir+client+".key",
			"--json", `{"name":"c"}`, "https://"+a.url("GetCounter")), `"value"`)
	}
	reported := func() bool { return strings.Contains(run(t, clatter, "doctor", "--addr", a.Addr), "--api-tls-key") }
	await := func(f func() bool) { t.Helper(); require.Eventually(t, f, 30*time.Second, 400*time.Millisecond) }

	install("new.pem", "cert")
	await(reported)
	require.True(t, serves("old", "old-web"))
	install("new.key", "key")
	await(func() bool { return serves("new", "old-web") && !reported() })
	install("new-web.pem", "ca")
	await(func() bool { return serves("new", "new-web") })
	require.False(t, serves("new", "old-web"))
}

func TestCertificatesAndTokensNameCallersForThePolicy(t *testing.T) {
	t.Parallel()
	dir := t.TempDir() + "/"
	certify(t, dir+"server", "IP:127.0.0.1")
	certify(t, dir+"web", webURI)
	certify(t, dir+"stranger", webURI)
	require.NoError(t, os.WriteFile(dir+"tokens", []byte("batch 0123456789abcdef\n"), 0o600))
	a := startAgent(t, "--name", "core", "--policy-file", "policy.yaml", "--api-token-file", dir+"tokens",
		"--api-tls-cert", dir+"server.pem", "--api-tls-key", dir+"server.key", "--api-tls-ca", dir+"web.pem")
	const submit, bearer = `{"queue":"mail","payload":1,"requestId":"1"}`, "Authorization: Bearer 0123456789abcdef"
	curl := func(args ...string) string {
		return run(t, "curl", append(args, "-s", "--cacert", dir+"server.pem", "--json", submit, "https://"+a.url("SubmitTask"))...)
	}
	grpcurl := func(args ...string) string {
		return run(t, "grpcurl", append(args, "-cacert", dir+"server.pem", "-d", submit, a.API, "clatter.v1.Clatter/SubmitTask")...)
	}
	for _, call := range []func(...string) string{curl, grpcurl} {
		require.Contains(t, call("--cert", dir+"web.pem", "--key", dir+"web.key"), `"id":`)
		require.NotContains(t, call("--cert", dir+"stranger.pem", "--key", dir+"stranger.key"), `"id":`)
		require.Regexp(t, `batch\S* lacks \w+ on queue`, call("-H", bearer))
		require.Contains(t, call(), "not authenticated")
	}
}

type (
	number struct{ N int }
	square struct {
		Value  int    `json:"square"`
		Worker string `json:"by"`
	}
)

func TestNodeJSKeepsItsLockAndWorksWhileTheLeaderIsKilled(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	first := startAgent(t, "--dir", t.TempDir())
	voters := map[string]agent{first.Name: first}
	for range 2 {
		a := startAgent(t, "--dir", t.TempDir(), "--join", first.Addr)
		voters[a.Name] = a
	}
	sidecar := startAgent(t, "--non-voter", "--join", first.Addr)
	n, err := node.Start(ctx, node.Config{Listen: "127.0.0.1:0", Join: []string{first.Addr}, NonVoter: true, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close()) }()
	status := func() node.Status { s, _ := n.Status(ctx); return s }
	require.Eventually(t, func() bool { return len(status().Voters) == 3 }, time.Minute, 50*time.Millisecond)

	js, next := start(t, "node", "worker.js", sidecar.API)
	token := next()
	q, err := workqueue.Open[number](n, "squares", workqueue.Config{})
	require.NoError(t, err)
	go func() {
		_ = q.Handle(ctx, func(_ context.Context, task *workqueue.Task[number]) error { // it ends with the node
			<-time.After(50 * time.Millisecond)
			return task.SetResult(square{task.Payload.N * task.Payload.N, "go"})
		}, workqueue.Workers{N: 2})
	}()
	done := map[string]int64{}
	batch := func(meanwhile func()) {
		ids := make([]workqueue.TaskID, 40)
		for i := range ids {
			ids[i], err = q.Submit(ctx, number{i})
			require.NoError(t, err)
		}
		meanwhile()
		for i, id := range ids {
			result, err := q.Wait(ctx, id)
			require.NoError(t, err)
			var got square
			require.NoError(t, result.Into(&got))
			require.Equal(t, i*i, got.Value)
			done[got.Worker]++
		}
	}
	untilBothHaveWorked := func() {
		for byJS, byGo := done["js"], done["go"]; done["js"] == byJS || done["go"] == byGo; {
			batch(func() {})
		}
	}
	untilBothHaveWorked()
	batch(func() { require.NoError(t, voters[status().Leader].cmd.Process.Kill()) })
	untilBothHaveWorked()
	counted, err := n.Counter("by-js").Get(ctx)
	require.NoError(t, err)
	require.Equal(t, done["js"], counted)
	info, err := n.Mutex("report").Info(ctx)
	require.NoError(t, err)
	require.Len(t, info.Holders, 1)
	require.Equal(t, token, fmt.Sprint(uint64(info.Holders[0].Token)))

	require.NoError(t, js.Process.Kill())
	_, err = n.Mutex("report").Lock(ctx)
	require.NoError(t, err, "a dead caller loses its lock although its agent lives")
	require.Contains(t, run(t, clatter, "doctor", "--output", "json", "--addr", sidecar.Addr), "api_expired")
}

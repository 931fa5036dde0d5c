// Package clients calls agents with programs in other languages. Run it with .ci/run clients.
package clients

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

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
	require.NoError(t, a.process.Signal(syscall.SIGTERM))
	require.Contains(t, curl(), `"reason":"closing"`)
	require.NoError(t, a.process.Wait())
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

func TestAGeneratedGRPCClientHoldsALockAndFinishesAGoTask(t *testing.T) {
	t.Parallel()
	ctx, a := limited(t), startAgent(t)
	n := join(t, a)
	q, err := workqueue.Open[struct{ N int }](n, "squares", workqueue.Config{})
	require.NoError(t, err)
	id, err := q.Submit(ctx, struct{ N int }{7})
	require.NoError(t, err)

	printed := run(t, "node", "grpc.js", a.API)
	info, err := n.Mutex("report").Info(ctx)
	require.NoError(t, err)
	require.Len(t, info.Holders, 1, printed)
	require.Equal(t, fmt.Sprintln(uint64(info.Holders[0].Token), "locked"), printed)
	result, err := q.Wait(ctx, id)
	require.NoError(t, err)
	var got struct {
		Value int `json:"square"`
	}
	require.NoError(t, result.Into(&got))
	require.Equal(t, 49, got.Value)
	counted, err := n.Counter("squared").Get(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 1, counted)
}

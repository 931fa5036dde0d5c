package clients

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

// nginxConfig has the settings of Debian's nginx.conf and proxy_params. Only the paths differ, so
// that it needs no privileges.
const nginxConfig = `daemon off;
master_process off;
pid nginx.pid;
events {}
http {
	sendfile on;
	tcp_nopush on;
	gzip on;
	access_log off;
	client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; scgi_temp_path .; uwsgi_temp_path .;
	server {
		listen %s;
		location / {
			proxy_pass http://%s;
			proxy_set_header Host $host;
			proxy_set_header X-Real-IP $remote_addr;
			proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
			proxy_set_header X-Forwarded-Proto $scheme;
		}
	}
}
`

// startNginx returns the address of a proxy for upstream. It runs as nobody if the test runs as root.
func startNginx(t *testing.T, upstream string) string {
	dir, err := os.MkdirTemp("", "nginx") // other users cannot enter t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	installed, err := exec.LookPath("nginx")
	require.NoError(t, err)
	require.Empty(t, run(t, "install", installed, dir)) // it may be in root's cache

	// nginx cannot report a port that it chose. This one stays taken on 127.0.0.1, so it is free on 127.0.0.2.
	reserved, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = reserved.Close() })
	addr := strings.Replace(reserved.Addr().String(), "127.0.0.1", "127.0.0.2", 1)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, nginxConfig, addr, upstream), 0o600))

	cmd := exec.Command(filepath.Join(dir, "nginx"), "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	if os.Geteuid() == 0 {
		require.Empty(t, run(t, "chown", "-R", "65534:65534", dir))
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}
	proc.Start(t, cmd)
	require.Eventually(t, func() bool {
		c, err := net.Dial("tcp", addr)
		return err == nil && c.Close() == nil
	}, 30*time.Second, 20*time.Millisecond)
	return addr
}

// A buffering nginx would deliver nothing before the test's deadline, which is below the 60 s after
// which nginx cuts a silent stream.
func TestEveryStreamShowsSignsOfLifeThroughNginx(t *testing.T) {
	t.Parallel()
	const token = "0123456789abcdef"
	tokens := filepath.Join(t.TempDir(), "tokens")
	require.NoError(t, os.WriteFile(tokens, []byte("web "+token+"\n"), 0o600))
	proxy := startNginx(t, startAgent(t, "--api-token-file", tokens).API)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second)
	defer cancel()

	streams := map[string]*bufio.Reader{}
	for method, body := range map[string]string{"Watch": `{}`, "WatchLeader": `{"name":"e"}`, "WatchService": `{"name":"db"}`} {
		framed := string([]byte{0, 0, 0, 0, byte(len(body))}) + body
		for kind, body := range map[string]string{"application/json": body, "application/connect+json": framed} {
			req, err := http.NewRequestWithContext(ctx, http.MethodPost, agent{API: "http://" + proxy}.url(method), strings.NewReader(body))
			require.NoError(t, err)
			req.Header.Set("Content-Type", kind)
			req.Header.Set("Authorization", "Bearer "+token)
			res, err := http.DefaultClient.Do(req)
			require.NoError(t, err, "%s as %s", method, kind)
			t.Cleanup(func() { _ = res.Body.Close() })
			require.Equal(t, http.StatusOK, res.StatusCode)
			streams[method+" as "+kind] = bufio.NewReader(res.Body)
		}
	}
	for name, stream := range streams {
		for range 2 { // the first message, and a sign of life
			message, err := stream.ReadString('}')
			require.NoError(t, err, name)
			require.Regexp(t, `SYNCED|vacant|instances`, message, name)
		}
	}
}

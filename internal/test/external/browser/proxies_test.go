package browser

import (
	"fmt"
	"net"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

// The browser resolves proxyName to proxyIP. Under a loopback name it would send Sec-Fetch-Site, which it
// otherwise sends only with HTTPS.
const proxyName, proxyIP = "ops.test", "127.0.0.2"

// A proxy is a way to run a reverse proxy on the dashboard's machine.
type proxy struct {
	name      string
	start     func(t *testing.T, upstream string) (addr string)
	prefix    string // that it adds to paths
	hidesHost bool
}

func proxies(t *testing.T) []proxy {
	return []proxy{
		{name: "plain nginx", start: nginxWith(plainLocation), hidesHost: true},
		{name: "proxy_params", start: nginxWith("location / { proxy_pass http://127.0.0.1:8081; include proxy_params; }")},
		{
			name: "nginx with a prefix", prefix: "/outer",
			start: nginxWith("location /outer/ { proxy_pass http://127.0.0.1:8081/; include proxy_params; }"),
		},
		{name: "the manual", start: nginxWith(manualLocation(t))},
		{name: "SetURL", start: reverseProxy(func(*httputil.ProxyRequest) {}), hidesHost: true},
		{name: "SetXForwarded", start: reverseProxy((*httputil.ProxyRequest).SetXForwarded)},
	}
}

const plainLocation = "location / { proxy_pass http://127.0.0.1:8081; }"

func manualLocation(t *testing.T) string {
	manual, err := os.ReadFile("../../../../docs/operate/dashboard.md")
	require.NoError(t, err)
	block := regexp.MustCompile("(?s)```nginx\n(.*?)```").FindSubmatch(manual)
	require.NotNil(t, block, "the manual has no block for nginx")
	return string(block[1])
}

// nginxConfig has only relative paths, so that it needs no privileges.
const nginxConfig = `daemon off;
master_process off;
pid nginx.pid;
events {}
http {
	access_log off;
	client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; scgi_temp_path .; uwsgi_temp_path .;
	server {
		listen %s;
		%s
	}
}
`

// nginxWith runs Debian's nginx with a location, in which 127.0.0.1:8081 stands for the upstream.
func nginxWith(location string) func(*testing.T, string) string {
	return func(t *testing.T, upstream string) string {
		const advice = "put Debian's nginx in PATH, or use .ci/run browser"
		program, err := exec.LookPath("nginx")
		require.NoError(t, err, advice)
		params, err := os.ReadFile(filepath.Join(program, "../../../etc/nginx/proxy_params")) // it may be only unpacked
		require.NoError(t, err, advice)

		// nginx cannot report a port that it chose. This one stays taken on 127.0.0.1, so it is free on proxyIP.
		reserved, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { _ = reserved.Close() })
		addr := strings.Replace(reserved.Addr().String(), "127.0.0.1", proxyIP, 1)

		require.Contains(t, location, "127.0.0.1:8081")
		config := fmt.Appendf(nil, nginxConfig, addr, strings.ReplaceAll(location, "127.0.0.1:8081", upstream))
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), config, 0o600))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "proxy_params"), params, 0o600))

		proc.Start(t, exec.Command(program, "-p", dir, "-c", "nginx.conf", "-e", "stderr"))
		eventually(t, func() bool {
			c, err := net.Dial("tcp", addr)
			return err == nil && c.Close() == nil
		})
		return addr
	}
}

// reverseProxy runs Go's proxy with SetURL and a further step.
func reverseProxy(rewrite func(*httputil.ProxyRequest)) func(*testing.T, string) string {
	return func(t *testing.T, upstream string) string {
		server := httptest.NewUnstartedServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: upstream})
			rewrite(r)
		}})
		require.NoError(t, server.Listener.Close())
		var err error
		server.Listener, err = net.Listen("tcp", proxyIP+":0")
		require.NoError(t, err)
		server.Start()
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
}

// before starts the proxy in front of a URL, and returns the URL through it.
func (p proxy) before(t *testing.T, direct string) string {
	u, err := url.Parse(direct)
	require.NoError(t, err)
	return "http://" + p.start(t, u.Host) + p.prefix + u.Path
}

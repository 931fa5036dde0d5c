package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

func TestAnOperatorSeesAnOutageAndRestartsFromAnExport(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs a loopback address of its own, so that no other test can take its ports")
	}
	t.Parallel()
	host := net.IPv4(127, byte(1+rand.N(250)), byte(rand.N(250)), byte(1+rand.N(250))).String()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	awaitPage := func(path string, code int, text string) {
		t.Helper()
		require.Eventually(t, func() bool {
			res, err := client.Get("http://" + host + ":32100" + path)
			if err != nil {
				return false
			}
			body, _ := io.ReadAll(res.Body)
			return res.Body.Close() == nil && res.StatusCode == code && strings.Contains(string(body), text)
		}, patience, 20*time.Millisecond, path)
	}
	const status = "status --charter @charter --key @r1.key --timeout 3m"
	start := func(dir, name string, flags ...string) (running []*proc.Process) {
		succeed(t, dir, fmt.Sprintf("init @ --name %s --host %s --port 32110", name, host))
		for i := range 3 {
			running = append(running, spawn(t, dir, "charter", fmt.Sprint("r", i+1), append(flags, "--new", "--http", fmt.Sprint(host, ":", 32100+i))...))
		}
		awaitPage("/metrics", http.StatusOK, "\nclatter_bft_rules 3\n")
		awaitPage("/readyz", http.StatusOK, "ok")
		require.Eventually(t, func() bool { code, _, _ := typed(t, dir, status); return code == 0 }, patience, 20*time.Millisecond)
		return running
	}
	dir := t.TempDir()
	running := start(dir, "first")
	require.Contains(t, succeed(t, dir, status+" --print-charter"), "cluster first\n")

	running[1].Kill()
	running[2].Kill()
	awaitPage("/readyz", http.StatusServiceUnavailable, "only 1 of 4")
	awaitPage("/metrics", http.StatusOK, "\nclatter_bft_ready 0\n")
	awaitPage("/livez", http.StatusOK, "ok")
	code, out, _ := typed(t, dir, status)
	require.Equal(t, 1, code)
	require.Regexp(t, `r1 .* 3 of 3 +only 1 of 4.*\nr2 .*refused`, out)
	code, _, _ = typed(t, dir, status+" --print-charter")
	require.Equal(t, 1, code, "one replica cannot confirm a charter")

	running[0].Kill()
	require.Equal(t, succeed(t, dir, "export --dir @r1.data @state"), succeed(t, dir, "check @state"))
	second := t.TempDir()
	start(second, "second", arguments(dir, "--import @state")...)
	require.FileExists(t, second+"/r1.data/origin")
}

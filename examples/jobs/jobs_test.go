//go:build unix

package main

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// With this variable the test binary is the example, which saves linking it again.
const asExample = "JOBS_TEST_RUNS_MAIN"

func TestMain(m *testing.M) {
	if os.Getenv(asExample) != "" {
		main()
		return
	}
	m.Run()
}

func start(t *testing.T, env []string, args ...string) *proc.Process {
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(env, asExample+"=1")
	return proc.Start(t, cmd)
}

func post(t *testing.T, addr, path, field, value string) int {
	t.Helper()
	require.Eventually(t, func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	}, proc.Patience, 5*time.Millisecond, "the web server does not listen")
	response, err := http.PostForm("http://"+addr+path, url.Values{field: {value}})
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	return response.StatusCode
}

func TestAKilledWorkerLosesNoTask(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	addrs := proc.FreeAddrs(t, 2)
	workerEnv := []string{"CLATTER_LISTEN=" + addrs[0], "CLATTER_DIR=" + t.TempDir()}
	first := start(t, workerEnv, "-work", "1h", "worker")
	server := start(t, []string{"CLATTER_JOIN=" + addrs[0]}, "-http", addrs[1], "web")
	var tasks []string
	for i := range 15 {
		to, image := fmt.Sprintf("user%d@example.com", i), fmt.Sprintf("%d.png", i)
		require.Equal(t, http.StatusAccepted, post(t, addrs[1], "/emails", "to", to))
		require.Equal(t, http.StatusAccepted, post(t, addrs[1], "/thumbnails", "image", image))
		tasks = append(tasks, fmt.Sprintf("email to %q", to), fmt.Sprintf("thumbnail of %q", image))
	}
	require.Eventually(t, func() bool { return first.Stdout.Count("started:") >= 10 }, proc.Patience, 5*time.Millisecond)
	first.Kill()
	require.Equal(t, 10, first.Stdout.Count("started:"), "the queues share ten workers")

	second := start(t, workerEnv, "-work", "0", "worker")
	for _, task := range tasks {
		require.NoError(t, second.Await("done: "+task))
	}
	require.Equal(t, http.StatusAccepted, post(t, addrs[1], "/emails", "to", "later@example.com"), "the web server finds the restarted worker")
	require.NoError(t, second.Await(`done: email to "later@example.com"`))
	require.NoError(t, server.Stop(syscall.SIGTERM))
	require.NoError(t, second.Stop(syscall.SIGTERM))
}

func TestOneCommandRunsBothAndReportsEachFinalFailureOnce(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	addr := proc.FreeAddrs(t, 1)[0]
	both := start(t, nil, "-http", addr)
	require.Equal(t, http.StatusBadRequest, post(t, addr, "/emails", "to", ""))
	require.Equal(t, http.StatusAccepted, post(t, addr, "/emails", "to", "nobody"))
	require.Equal(t, http.StatusAccepted, post(t, addr, "/thumbnails", "image", "missing.gif"))
	require.NoError(t, both.Await(`of emails, attempt 1: "nobody" is not an address`))
	require.NoError(t, both.Await(`of thumbnails, attempt 3: image "missing.gif" not found`))
	require.NoError(t, both.Stop(syscall.SIGINT))
	require.Equal(t, 2, both.Stdout.Count("failed for good"))
}

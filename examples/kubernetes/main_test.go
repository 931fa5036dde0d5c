package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

// Three pods on one machine: what differs is that each has ports of its own.
func TestThreePodsCountTogetherAndLeave(t *testing.T) {
	ports := free(t, 9)
	secret, ended := filepath.Join(t.TempDir(), "secret"), make(chan error, 3)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var peers []string
	for _, p := range ports[:3] {
		peers = append(peers, "dns://localhost:"+p)
	}
	for i, p := range ports[:3] {
		cfg := node.Config{
			Name: fmt.Sprint("visits-", i), Dir: t.TempDir(), Listen: ":" + p, Advertise: "127.0.0.1:" + p,
			Join: peers, Expect: 3, SecretFile: secret, Logger: slog.New(slog.DiscardHandler),
		}
		go func() { ended <- run(ctx, cfg, "127.0.0.1:"+ports[3+i], "127.0.0.1:"+ports[6+i]) }()
	}
	for i, p := range ports[3:6] {
		for {
			code, _ := get("http://127.0.0.1:" + p + "/clatter/readyz")
			if code == http.StatusOK {
				break
			}
			select {
			case err := <-ended:
				require.NoError(t, err)
			default:
			}
		}
		_, body := get("http://127.0.0.1:" + p + "/")
		require.Equal(t, fmt.Sprintf("visit %d, answered by visits-%d\n", i+1, i), body)
		for _, route := range []string{"/clatter/report", "/clatter/metrics", "/clatter/events"} {
			code, _ := get("http://127.0.0.1:" + p + route)
			require.Equal(t, http.StatusNotFound, code, "%s on the application's port", route)
		}
		require.Eventually(t, func() bool {
			code, _ := get("http://127.0.0.1:" + ports[6+i] + "/clatter/report")
			return code == http.StatusOK
		}, time.Minute, 10*time.Millisecond)
	}
	stop()
	for range 3 {
		require.NoError(t, <-ended)
	}
}

func get(url string) (int, string) {
	res, err := http.Get(url)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	b, _ := io.ReadAll(res.Body)
	return res.StatusCode, string(b)
}

// free returns ports that nobody uses, for TCP and UDP, below those that the kernel gives away.
func free(t *testing.T, n int) (ports []string) {
	for len(ports) < n {
		p := fmt.Sprint(10_000 + rand.IntN(20_000))
		udp, err := net.ListenPacket("udp", ":"+p)
		if err != nil {
			continue
		}
		defer udp.Close()
		tcp, err := net.Listen("tcp", ":"+p)
		if err != nil {
			continue
		}
		defer tcp.Close()
		ports = append(ports, p)
	}
	return ports
}

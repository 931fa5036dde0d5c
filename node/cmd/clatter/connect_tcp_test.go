package main

import (
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// forwardPort works like ssh -L. It counts the bytes that came back on connections that have ended.
func forwardPort(t *testing.T, to string) (addr string, received *atomic.Int64) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var wg sync.WaitGroup
	t.Cleanup(func() { _ = listener.Close(); wg.Wait() })
	received = new(atomic.Int64)
	pipe := func(dst, src net.Conn) int64 {
		n, _ := io.Copy(dst, src)
		_ = dst.Close()
		return n
	}
	wg.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			if far, err := net.Dial("tcp", to); err == nil {
				wg.Go(func() { pipe(far, near) })
				wg.Go(func() { received.Add(pipe(near, far)) })
			}
		}
	})
	return listener.Addr().String(), received
}

func TestOneTunnelToAnyNodeIsEnough(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 1) // the voter has no TCP port
	addr, received := forwardPort(t, c.addAgent(t, "--non-voter", "--tcp=Accept").Addr)
	remote := c.with("CLATTER_ADDR=tcp://" + addr)

	const size = 1 << 19
	require.Equal(t, exitOK, remote.pipe(t, strings.Repeat("x", size), "kv", "put", "big", "-").code)
	file := filepath.Join(t.TempDir(), "backup")
	remote.ok(t, "backup", "save", file)
	eventually(t, "the backup has come through the tunnel", func() bool { return received.Load() > size })
	remote.ok(t, "backup", "restore", "--yes", file)
	require.Regexp(t, `Leader\s+n1`, remote.ok(t, "status"))
	require.NotContains(t, remote.run(t, "doctor").stdout, "does not answer")

	require.Contains(t, remote.with("CLATTER_SECRET=another secret of 16 bytes").fails(t, exitRefused, "status"), "has a different secret")
	require.Contains(t, c.fails(t, exitUsage, "agent", "--listen=127.0.0.1:0", "--tcp=true"), "accept")
}

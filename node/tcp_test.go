package node_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/netns"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

// configureNetwork runs ip or nft. Call it only under netns.Run.
func configureNetwork(t *testing.T, program string, args ...string) {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		if path, err = exec.LookPath("/usr/sbin/" + program); err != nil {
			t.Skip("needs", program)
		}
	}
	out, err := exec.Command(path, args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func startNode(t testing.TB, cfg node.Config) *node.Node {
	t.Helper()
	n, err := node.Start(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	return n
}

func TestAClusterRunsWithUDPBlocked(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	netns.Run(t, func(t *testing.T) {
		configureNetwork(t, "nft", "add table inet t; add chain inet t in { type filter hook input priority 0; }; add rule inet t in meta l4proto udp drop")
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		nodes, cfgs := real(t, 3, func(_ int, c *node.Config) { c.TCP = node.TCPAlways })
		overUDP := startNode(t, node.Config{Cluster: "test", Secret: cfgs[0].Secret, Join: cfgs[0].Join, Logger: quiet()})
		_, err := net.Dial("tcp", overUDP.Addr())
		require.Error(t, err, "TCP is off by default")

		for i, stop := range []func() error{nodes[0].Close, func() error { return nodes[1].Leave(ctx) }, nodes[2].Close} {
			require.NoError(t, stop())
			_, err := nodes[(i+1)%3].KV("").Put(ctx, fmt.Sprint(i), make([]byte, 1<<20))
			require.NoError(t, err)
			nodes[i] = startNode(t, cfgs[i])
			require.NoError(t, nodes[i].Ready(ctx))
		}
		requireOneCluster(t, nodes)
		client := startNode(t, node.Config{Cluster: "test", Secret: cfgs[0].Secret, Join: cfgs[0].Join, NonVoter: true, TCP: node.TCPAlways, Logger: quiet()})
		err = client.Admin().Snapshot(ctx, io.Discard)
		require.NoError(t, err)
		report, err := client.Admin().Report(ctx)
		require.NoError(t, err)
		require.Positive(t, report.TCPConnections)

		for !strings.Contains(fmt.Sprint(readyWithin(overUDP, 100*time.Millisecond)), "UDP is not blocked") {
			require.NoError(t, ctx.Err())
		}
	})
}

// BenchmarkPutOverTCP alternates between a cluster on UDP and one on TCP. One op is 200 ms of each.
func BenchmarkPutOverTCP(b *testing.B) {
	for _, load := range []struct{ callers, size int }{{1, 256}, {64, 256}, {256, 256}, {8, 256 << 10}} {
		b.Run(fmt.Sprintf("callers=%d/bytes=%d", load.callers, load.size), func(b *testing.B) {
			udp := cluster(b)
			tcp, _ := real(b, 3, func(_ int, c *node.Config) { c.SessionTTL, c.TCP = time.Minute, node.TCPAlways })
			var udpRate, tcpRate float64
			for b.Loop() {
				udpRate += putRate(b, udp, load.callers, load.size)
				tcpRate += putRate(b, tcp, load.callers, load.size)
			}
			b.ReportMetric(udpRate/float64(b.N), "udp-put/s")
			b.ReportMetric(tcpRate/udpRate, "tcp/udp")
		})
	}
}

func putRate(b *testing.B, nodes []*node.Node, callers, size int) float64 {
	var wg sync.WaitGroup
	var puts atomic.Int64
	value, began := make([]byte, size), time.Now()
	for w := range callers {
		wg.Go(func() {
			for ; time.Since(began) < 200*time.Millisecond; puts.Add(1) {
				if _, err := nodes[w%len(nodes)].KV("").Put(b.Context(), fmt.Sprint("k", w), value); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	return float64(puts.Load()) / time.Since(began).Seconds()
}

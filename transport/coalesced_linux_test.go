package transport

import (
	"bytes"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

func TestABusySocketStillDeliversSingleDatagrams(t *testing.T) {
	const size, batch = 1200, 8
	listen := func() *net.UDPConn {
		c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	from, to := listen(), listen()
	raw, err := from.SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_SEGMENT, size) }))
	if err != nil || !receiveCoalesced(listen()) {
		t.Skip("this kernel has no UDP segmentation or receive offload")
	}
	require.NoError(t, to.SetReadDeadline(time.Now().Add(time.Minute)))
	f := &udpFilter{UDPConn: to, batch: ipv4.NewPacketConn(to)}
	ms := make([]ipv4.Message, batch)
	for i := range ms {
		ms[i] = ipv4.Message{Buffers: [][]byte{make([]byte, 1452)}, OOB: make([]byte, controlBytes)}
	}

	joined := false
	for round := range 4 * busyReads {
		// A write of more datagrams than a batch, with a short last one, and then a single datagram.
		var want [][]byte
		for i := range batch + 3 {
			want = append(want, bytes.Repeat([]byte{byte(round), byte(i)}, size/2))
		}
		want = append(want, []byte("short"))
		for _, write := range [][]byte{bytes.Join(want, nil), []byte("single")} {
			_, err := from.WriteTo(write, to.LocalAddr())
			require.NoError(t, err)
		}
		want = append(want, []byte("single"))
		for len(want) > 0 {
			n, err := f.read(ms, 0)
			require.NoError(t, err)
			for _, m := range ms[:n] {
				require.Equal(t, want[0], m.Buffers[0][:m.N])
				require.Equal(t, from.LocalAddr().String(), m.Addr.String())
				want, joined = want[1:], joined || segmentSize(m.OOB[:m.NN]) == size
			}
		}
		require.True(t, round > 0 || f.coalesced == nil, "a quiet socket needs no large buffers")
	}
	require.True(t, joined, "the kernel has coalesced datagrams")
}

package proc

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"testing"
)

// The ports lie below those that the kernel assigns, so a port stays free while its process restarts.
const firstPort, ports = 10_000, 20_000

var portsTried atomic.Int64

// FreeAddrs returns n loopback addresses whose ports are free for UDP and TCP. A test binary goes
// through the range in order, from a place of its own, so parallel tests get different ports.
func FreeAddrs(t testing.TB, n int) (addrs []string) {
	t.Helper()
	for tried := 0; len(addrs) < n; tried++ {
		addr := fmt.Sprint("127.0.0.1:", firstPort+(int64(os.Getpid())*211+portsTried.Add(1))%ports)
		if err := probe(addr); err == nil {
			addrs = append(addrs, addr)
		} else if tried >= ports {
			t.Fatalf("find %d free ports: %v", n, err)
		}
	}
	return addrs
}

func probe(addr string) error {
	udp, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	tcp, err := net.Listen("tcp", addr)
	if err == nil {
		err = tcp.Close()
	}
	return errors.Join(err, udp.Close())
}

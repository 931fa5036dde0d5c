package dns

import (
	"context"
	"net"
	"time"

	"github.com/miekg/dns"

	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wait"
)

// Package dns of miekg spins while there is no free file descriptor, and stops at other shortages.
// The types here make it wait instead.

// shortagePause is the time between two attempts.
const shortagePause = 50 * time.Millisecond

// waitedOut pauses and reports true if err is a shortage and ctx has not ended.
func waitedOut(ctx context.Context, err error) bool {
	return vfs.IsShortage(err) && wait.Sleep(ctx, shortagePause)
}

type retryingListener struct {
	net.Listener
	ctx context.Context
}

func (l retryingListener) Accept() (net.Conn, error) {
	for {
		if conn, err := l.Listener.Accept(); !waitedOut(l.ctx, err) {
			return conn, err
		}
	}
}

type retryingReader struct {
	dns.PacketConnReader
	ctx context.Context
}

func retryReads(ctx context.Context) dns.DecorateReader {
	return func(r dns.Reader) dns.Reader {
		if packets, ok := r.(dns.PacketConnReader); ok {
			return retryingReader{packets, ctx}
		}
		return r
	}
}

func (r retryingReader) ReadUDP(conn *net.UDPConn, timeout time.Duration) ([]byte, *dns.SessionUDP, error) {
	for {
		if b, from, err := r.PacketConnReader.ReadUDP(conn, timeout); !waitedOut(r.ctx, err) {
			return b, from, err
		}
	}
}

func (r retryingReader) ReadPacketConn(conn net.PacketConn, timeout time.Duration) ([]byte, net.Addr, error) {
	for {
		if b, from, err := r.PacketConnReader.ReadPacketConn(conn, timeout); !waitedOut(r.ctx, err) {
			return b, from, err
		}
	}
}

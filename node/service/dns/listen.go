package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// Listen opens the sockets for [Serve] on one address, because a client repeats a truncated
// question over TCP on the same port. With port 0 it chooses one that is free for both.
func Listen(ctx context.Context, addr string) (udp net.PacketConn, tcp net.Listener, err error) {
	host, port, err := net.SplitHostPort(strings.TrimSpace(addr))
	if err != nil {
		return nil, nil, fmt.Errorf("listen for DNS: %w", err)
	}
	var config net.ListenConfig
	for attempt := 1; ; attempt++ {
		if tcp, err = config.Listen(ctx, "tcp", net.JoinHostPort(host, port)); err != nil {
			return nil, nil, fmt.Errorf("listen for DNS: %w", err)
		}
		chosen := strconv.Itoa(tcp.Addr().(*net.TCPAddr).Port)
		if udp, err = config.ListenPacket(ctx, "udp", net.JoinHostPort(host, chosen)); err == nil {
			return udp, tcp, nil
		}
		err = errors.Join(err, tcp.Close())
		if chosen == port || attempt == 10 {
			return nil, nil, fmt.Errorf("listen for DNS: %w", err)
		}
	}
}

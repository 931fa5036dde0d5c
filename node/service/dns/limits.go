package dns

import (
	"net"
	"time"

	"github.com/miekg/dns"

	"github.com/clatter-go/clatter/internal/ingress"
)

// tcpLimits leaves room for 16 questions of the largest size, where a usual one has 100 bytes.
var tcpLimits = ingress.Limits{Conns: 1024, Bytes: 1 << 20}

// maxWaiting is how many questions may wait for a service to be read. Others get what is already
// known, or SERVFAIL.
const maxWaiting = 1024

// answeredReader tells the listener when a connection's last question has been answered.
type answeredReader struct{ dns.Reader }

func reportAnswered(r dns.Reader) dns.Reader { return answeredReader{r} }

func (r answeredReader) ReadTCP(conn net.Conn, timeout time.Duration) ([]byte, error) {
	ingress.Answered(conn)
	return r.Reader.ReadTCP(conn, timeout)
}

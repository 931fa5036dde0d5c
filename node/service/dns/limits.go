package dns

import (
	"encoding/binary"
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

// screenedReader passes each message through [maskRecords], and tells the listener when a connection's
// last question has been answered.
type screenedReader struct{ dns.PacketConnReader }

func screen(r dns.Reader) dns.Reader {
	if packets, ok := r.(dns.PacketConnReader); ok {
		return screenedReader{packets}
	}
	return r
}

func (r screenedReader) ReadTCP(conn net.Conn, timeout time.Duration) ([]byte, error) {
	ingress.Answered(conn)
	b, err := r.PacketConnReader.ReadTCP(conn, timeout)
	return maskRecords(b), err
}

func (r screenedReader) ReadUDP(conn *net.UDPConn, timeout time.Duration) ([]byte, *dns.SessionUDP, error) {
	b, from, err := r.PacketConnReader.ReadUDP(conn, timeout)
	return maskRecords(b), from, err
}

func (r screenedReader) ReadPacketConn(conn net.PacketConn, timeout time.Duration) ([]byte, net.Addr, error) {
	b, from, err := r.PacketConnReader.ReadPacketConn(conn, timeout)
	return maskRecords(b), from, err
}

// maskRecords changes the type of each record but OPT to NULL, whose data is not parsed. The server
// reads none of them, and a record with a list of compressed names would grow 500 times.
func maskRecords(msg []byte) []byte {
	const header, questionTail, recordHead = 12, 4, 10
	if len(msg) < header || binary.BigEndian.Uint16(msg[4:]) != 1 { // the server parses only messages with one question
		return msg
	}
	for at := skipName(msg, header) + questionTail; at < len(msg); {
		if at = skipName(msg, at); at+recordHead > len(msg) {
			break
		}
		if binary.BigEndian.Uint16(msg[at:]) != dns.TypeOPT {
			binary.BigEndian.PutUint16(msg[at:], dns.TypeNULL)
		}
		at += recordHead + int(binary.BigEndian.Uint16(msg[at+recordHead-2:]))
	}
	return msg
}

// skipName returns the position after the name that begins at at. It may be beyond msg.
func skipName(msg []byte, at int) int {
	for ; at < len(msg) && msg[at] != 0; at += 1 + int(msg[at]) {
		if msg[at] >= 0xc0 { // a pointer ends the name
			return at + 2
		}
	}
	return at + 1
}

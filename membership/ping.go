package membership

import (
	"encoding/binary"
	"io"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/clatter-go/clatter/transport"
)

// The detector's pings are messages of memberlist's wire protocol, so nodes of every release answer
// and relay them. They are encoded here because memberlist's API has no relayed ping.
// A message is one of these bytes and a MessagePack map.
const (
	wirePing         = 0
	wireIndirectPing = 1
	wireAck          = 2
	wireCompound     = 7  // u8 n | n lengths as u16 | n messages
	wireChecksum     = 12 // u32 CRC | message
)

// pingMessage has the fields of memberlist's ping and indirectPingReq.
type pingMessage struct {
	SeqNo      uint32
	Node       string
	Target     []byte `msgpack:",omitempty"`
	Port       uint16 `msgpack:",omitempty"`
	SourceAddr []byte
	SourcePort uint16
	SourceNode string
}

// encode returns the message for p and the node to send it to.
func (p ping) encode(from process) (msg []byte, next process, err error) {
	m := pingMessage{
		SeqNo: p.seq, Node: gossipName(p.to.name, p.to.boot),
		SourceAddr: from.addr.Addr().AsSlice(), SourcePort: from.addr.Port(), SourceNode: gossipName(from.name, from.boot),
	}
	kind, next := byte(wirePing), p.to
	if p.via != (process{}) {
		kind, next = wireIndirectPing, p.via
		m.Target, m.Port = p.to.addr.Addr().AsSlice(), p.to.addr.Port()
	}
	body, err := msgpack.Marshal(&m)
	return append([]byte{kind}, body...), next, err
}

// ackMessage is the part of memberlist's ackResp that the detector reads.
type ackMessage struct{ SeqNo uint32 }

// acksIn calls found for each answer to the detector in a gossip packet. The transport has
// authenticated the packet, so its checksum is skipped.
func acksIn(packet []byte, found func(seq uint32)) {
	if len(packet) > 5 && packet[0] == wireChecksum {
		packet = packet[5:]
	}
	if len(packet) < 2 || packet[0] != wireCompound {
		ackIn(packet, found)
		return
	}
	r := reader{rest: packet[2:]}
	for lengths := r.take(2 * uint64(packet[1])); len(lengths) > 0; lengths = lengths[2:] {
		ackIn(r.take(uint64(binary.BigEndian.Uint16(lengths))), found)
	}
}

func ackIn(msg []byte, found func(seq uint32)) {
	if len(msg) == 0 || msg[0] != wireAck {
		return
	}
	var ack ackMessage
	if msgpack.Unmarshal(msg[1:], &ack) == nil && ack.SeqNo&seqOurs != 0 {
		found(ack.SeqNo)
	}
}

// readAck reads the answer to a ping from a stream, which the peer closes after it.
func readAck(stream io.Reader, found func(seq uint32)) {
	msg, _ := io.ReadAll(io.LimitReader(stream, transport.MaxPacket)) // an incomplete answer does not decode
	ackIn(msg, found)
}

// encodeAlarms returns the messages that name the suspects, each small enough for a packet:
//
//	u8 msgAlarm | name#boot of each suspect, as a string of meta
func encodeAlarms(suspects []incarnation) (msgs [][]byte) {
	const room = transport.MaxPacket - uncounted - 2 // less memberlist's message type and one length
	for _, i := range suspects {
		name := gossipName(i.name, i.boot)
		if len(msgs) == 0 || len(msgs[len(msgs)-1])+len(name) > room {
			msgs = append(msgs, []byte{msgAlarm})
		}
		msgs[len(msgs)-1] = appendString(msgs[len(msgs)-1], name)
	}
	return msgs
}

// decodeAlarm returns the suspects in what follows msgAlarm, up to the first that is malformed.
func decodeAlarm(b []byte) (suspects []incarnation) {
	for r := (reader{rest: b}); len(r.rest) > 0; {
		i, err := incarnationOf(r.string())
		if err != nil {
			break
		}
		suspects = append(suspects, i)
	}
	return suspects
}

package membership

import (
	"encoding/binary"
	"io"
	"net/netip"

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

// The MessagePack types that these messages use.
const (
	packFixMap = 0x80 // plus the number of fields
	packFixStr = 0xa0 // plus a length below 32
	packNil    = 0xc0
	packUint32 = 0xce
	packStr16  = 0xda
)

// encode returns memberlist's ping or indirectPingReq for p, and the node to send it to.
func (p ping) encode(from process) (msg []byte, next process) {
	msg, next = []byte{wirePing, packFixMap + 5}, p.to
	text := func(key, value string) {
		msg = append(append(msg, packFixStr+byte(len(key))), key...)
		msg = append(binary.BigEndian.AppendUint16(append(msg, packStr16), uint16(len(value))), value...)
	}
	number := func(key string, value uint32) {
		msg = append(append(msg, packFixStr+byte(len(key))), key...)
		msg = binary.BigEndian.AppendUint32(append(msg, packUint32), value)
	}
	if p.via != (process{}) {
		msg, next = []byte{wireIndirectPing, packFixMap + 7}, p.via
		text("Target", string(p.to.addr.Addr().AsSlice()))
		number("Port", uint32(p.to.addr.Port()))
	}
	number("SeqNo", p.seq)
	text("Node", gossipName(p.to.name, p.to.boot))
	text("SourceAddr", string(from.addr.Addr().AsSlice()))
	number("SourcePort", uint32(from.addr.Port()))
	text("SourceNode", gossipName(from.name, from.boot))
	return msg, next
}

// ackFor returns the answer to a direct ping as encode writes it, or nil for any other packet.
func ackFor(packet []byte) (ack []byte, to process) {
	r := reader{rest: packet}
	if r.byte() != wirePing || r.byte() != packFixMap+5 {
		return nil, to
	}
	valid := true
	field := func(key string, kind byte) *reader {
		valid = valid && string(r.take(uint64(r.byte()-packFixStr))) == key && r.byte() == kind
		return &r
	}
	text := func(key string) []byte { return r.take(uint64(field(key, packStr16).byte())<<8 | uint64(r.byte())) }
	seq := field("SeqNo", packUint32).uint32()
	text("Node") // the packet was sealed for this node
	ip, ok := netip.AddrFromSlice(text("SourceAddr"))
	port := field("SourcePort", packUint32).uint32()
	from, err := incarnationOf(string(text("SourceNode")))
	if !valid || !ok || err != nil {
		return nil, to
	}
	ack = append(append([]byte{wireAck, packFixMap + 2, packFixStr + 7}, "Payload"...), packNil, packFixStr+5)
	ack = binary.BigEndian.AppendUint32(append(append(ack, "SeqNo"...), packUint32), seq)
	return ack, process{from, netip.AddrPortFrom(ip, uint16(port))}
}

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

// ackIn reads memberlist's ackResp, whose fields are SeqNo and Payload in either order. Only a
// number of the detector is large enough to be a packUint32.
func ackIn(msg []byte, found func(seq uint32)) {
	r := reader{rest: msg}
	if r.byte() != wireAck || r.byte() != packFixMap+2 {
		return
	}
	for range 2 {
		key := r.take(uint64(r.byte() - packFixStr))
		switch kind := r.byte(); {
		case string(key) == "SeqNo":
			if seq := r.uint32(); kind == packUint32 && seq&seqOurs != 0 {
				found(seq)
			}
			return
		case kind == packStr16:
			r.take(uint64(r.byte())<<8 | uint64(r.byte()))
		case kind != packNil:
			r.take(uint64(kind - packFixStr))
		}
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

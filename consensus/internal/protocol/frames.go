package protocol

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/clatter-go/clatter/internal/command"
)

// Frames of a command stream (node to leader) and of a watch stream (node to any
// voter). Integers are unsigned varints; a body has its length in front.
//
//	hello    version, genesis hash               first frame of a command stream; the rest is ignored
//	welcome  term, ticket                        this voter leads
//	moved    term, name of the leader            this voter does not lead; "" if nobody does; it ends
//	commands (id, body)...                       body is an encoded command.Cmd
//	queries  (id, body)...                       body is an encoded command.Query
//	answers  (id, verdict, body)...              body is an encoded command.Result
//	routes   sessions...                         their events go to this stream from now on
//	events   body...                             encoded command.Event
//	relay    as hello                            instead of it: a voter that does not lead passes it on
//	relayed  name, certificate, hello            instead of it, from that voter: whose stream it is
//	express  ticket                              this is the express lane of the stream with that ticket:
//	                                             its releases overtake writes, and it gets the lock events
//
//	watch    version, genesis hash               first frame of a watch stream: one for each node
//	follow   id, topic, now, from, name          a watch begins
//	more     id...                               its watcher has taken a batch: one more may be sent
//	drop     id...                               it ends
//	news     id, body...                         a batch of encoded command.Event; one without a kind
//	                                             says that all up to its revision was sent
//	gone     id, oldest revision, refusal        it has ended: history is compacted, or it was refused
//	progress revision, newest id, id...          all watches up to the newest, except those listed, were
//	                                             sent everything up to the revision
const (
	FrameHello byte = 1 + iota
	FrameWelcome
	FrameMoved
	FrameCommands
	FrameQueries
	FrameAnswers
	FrameRoutes
	FrameEvents
	FrameWatch
	FrameFollow
	FrameMore
	FrameDrop
	FrameNews
	FrameGone
	FrameRelay
	FrameProgress
	FrameRelayed
	FrameExpress
)

const (
	Version  = 1
	HashSize = 32 // of the genesis: SHA-256
	// FrameTarget is when a frame is closed: once it is longer. One item more
	// always fits under MaxFrame.
	FrameTarget = 256 << 10
	MaxFrame    = 4 << 20
	MaxCommand  = 2 << 20
	MaxBatch    = 4096 // items of a frame of commands
)

// Verdict says what became of one attempt of a call.
type Verdict uint8

const (
	Answered  Verdict = 0 // the body is its answer
	NotTaken  Verdict = 1 // certainly not in the log by this attempt: try elsewhere
	Uncertain Verdict = 2 // perhaps in the log
)

// ErrMalformed reports a frame or request that cannot be decoded.
var ErrMalformed = errors.New("consensus: malformed frame")

// AppendItem appends one item of a commands or queries frame.
func AppendItem(b []byte, id uint64, body []byte) []byte {
	b = binary.AppendUvarint(b, id)
	b = binary.AppendUvarint(b, uint64(len(body)))
	return append(b, body...)
}

// AppendBody appends the encoding of m with its length in front.
func AppendBody(b []byte, m command.Message) []byte {
	// The length is known only afterwards: room for two bytes is left, enough for
	// nearly every answer, and a longer one is moved by a byte or two.
	at := len(b)
	b = append(b, 0, 0)
	b = command.Append(b, m)
	n := len(b) - at - 2
	var head [binary.MaxVarintLen64]byte
	h := binary.PutUvarint(head[:], uint64(n))
	if h > 2 {
		b = append(b, head[:h-2]...)
	}
	if h != 2 {
		copy(b[at+h:], b[at+2:at+2+n])
	}
	copy(b[at:], head[:h])
	return b[:at+h+n]
}

// AppendAnswer appends one item of an answers frame. r is used only with Answered.
func AppendAnswer(b []byte, id uint64, v Verdict, r *command.Result) []byte {
	b = binary.AppendUvarint(b, id)
	b = append(b, byte(v))
	if v != Answered {
		return append(b, 0)
	}
	return AppendBody(b, r)
}

// Parser reads a payload from its front. The first malformed part sets Bad, and everything read
// after that is zero.
type Parser struct {
	Rest []byte
	Bad  bool
}

// More reports whether there is more to read.
func (p *Parser) More() bool { return len(p.Rest) > 0 && !p.Bad }

// Uvarint reads an unsigned varint. One that is cut short or exceeds 64 bits is malformed.
func (p *Parser) Uvarint() uint64 {
	v, n := binary.Uvarint(p.Rest)
	if n <= 0 {
		p.Bad, p.Rest = true, nil
		return 0
	}
	p.Rest = p.Rest[n:]
	return v
}

// Fixed reads n bytes. They alias the payload, so a caller that keeps them must copy it first.
func (p *Parser) Fixed(n int) []byte {
	if n > len(p.Rest) {
		p.Bad, p.Rest = true, nil
		return nil
	}
	got := p.Rest[:n:n]
	p.Rest = p.Rest[n:]
	return got
}

// Body reads bytes that have their length in front. They alias the payload.
func (p *Parser) Body() []byte {
	n := p.Uvarint()
	if n > uint64(len(p.Rest)) {
		p.Bad, p.Rest = true, nil
		return nil
	}
	return p.Fixed(int(n))
}

// Err returns ErrMalformed if Bad is set.
func (p *Parser) Err() error {
	if p.Bad {
		return ErrMalformed
	}
	return nil
}

// AppendHello appends the protocol version and the genesis hash.
func AppendHello(b []byte, hash [HashSize]byte) []byte {
	return append(append(b, Version), hash[:]...)
}

// AppendCaller appends the name and the DER certificate, which may be empty, of a relayed node.
func AppendCaller(b []byte, name string, certificate []byte) []byte {
	b = append(binary.AppendUvarint(b, uint64(len(name))), name...)
	return append(binary.AppendUvarint(b, uint64(len(certificate))), certificate...)
}

// Caller reads what AppendCaller wrote.
func (p *Parser) Caller() (name string, certificate []byte) {
	return string(p.Body()), bytes.Clone(p.Body())
}

// AppendSessions appends session IDs.
func AppendSessions(b []byte, sessions []command.SessionID) []byte {
	for _, s := range sessions {
		b = binary.AppendUvarint(b, uint64(s))
	}
	return b
}

// Sessions reads session IDs up to the end of the payload.
func (p *Parser) Sessions() []command.SessionID {
	var all []command.SessionID
	for p.More() {
		all = append(all, command.SessionID(p.Uvarint()))
	}
	return all
}

// Hello reads the version and the genesis hash, and reports whether both match. The zero hash, that
// of a node without a cluster, matches nothing.
func (p *Parser) Hello(hash [HashSize]byte) bool {
	v := p.Fixed(1)
	h := p.Fixed(HashSize)
	return !p.Bad && v[0] == Version && [HashSize]byte(h) == hash && hash != [HashSize]byte{}
}

// AppendMoved appends a term and the name of its leader.
func AppendMoved(b []byte, term uint64, leader string) []byte {
	return append(binary.AppendUvarint(b, term), leader...)
}

// Moved reads what AppendMoved wrote.
func (p *Parser) Moved() (term uint64, leader string) {
	term = p.Uvarint()
	leader = string(p.Rest)
	p.Rest = nil
	return term, leader
}

// Reply is the answer to one attempt of a call.
type Reply struct {
	ID      uint64
	Verdict Verdict
	Result  command.Result
}

// Replies reads an answers frame and appends to into.
func (p *Parser) Replies(into []Reply) ([]Reply, error) {
	own := bytes.Clone(p.Rest) // bodies live on in the results
	p.Rest = own
	for p.More() {
		r := Reply{ID: p.Uvarint()}
		if v := p.Fixed(1); v != nil {
			r.Verdict = Verdict(v[0])
		}
		body := p.Body()
		if p.Bad {
			break
		}
		if into = append(into, r); r.Verdict == Answered {
			if err := command.Decode(body, &into[len(into)-1].Result); err != nil {
				return into, err
			}
		}
	}
	return into, p.Err()
}

// Events reads an events frame. It copies the payload, because the events outlive the stream's
// buffer.
func (p *Parser) Events() ([]command.Event, error) {
	p.Rest = bytes.Clone(p.Rest)
	var all []command.Event
	for p.More() {
		body := p.Body()
		if p.Bad {
			break
		}
		var e command.Event
		if err := command.Decode(body, &e); err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, p.Err()
}

// ClusterTag returns the part of a genesis hash that gossip carries.
func ClusterTag(h [HashSize]byte) uint64 { return binary.BigEndian.Uint64(h[:8]) }

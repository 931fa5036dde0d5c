package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/clatter-go/clatter/internal/machine"
)

// Frames of a command stream (node to leader) and of a watch stream (node to any
// voter). Integers are unsigned varints; a body has its length in front.
//
//	hello    version, genesis hash, sessions...  first frame of a command stream
//	welcome  term                                the sessions' events go here from now on
//	moved    term, name of the leader            this voter does not lead; "" if nobody does; it ends
//	commands (id, body)...                       body is an encoded machine.Cmd
//	queries  (id, body)...                       body is an encoded machine.Query
//	answers  (id, verdict, body)...              body is an encoded machine.Result
//	routes   sessions...                         their events go to this stream too
//	events   body...                             encoded machine.Event
//	relay    as hello                            instead of it: a voter that does not lead passes it on
//
//	watch    version, genesis hash               first frame of a watch stream: one for each node
//	follow   id, topic, now, from, name          a watch begins
//	more     id...                               its watcher has taken a batch: one more may be sent
//	drop     id...                               it ends
//	news     id, body...                         a batch of encoded machine.Event; one without a kind
//	                                             says that all up to its revision was sent
//	gone     id, oldest revision                 history is compacted: it has ended
const (
	frameHello byte = 1 + iota
	frameWelcome
	frameMoved
	frameCommands
	frameQueries
	frameAnswers
	frameRoutes
	frameEvents
	frameWatch
	frameFollow
	frameMore
	frameDrop
	frameNews
	frameGone
	frameRelay
)

const (
	protocolVersion = 1
	hashBytes       = 32 // of the genesis: SHA-256
	// frameGoal is when a frame is closed: once it is longer. One item more
	// always fits under maxFrame.
	frameGoal  = 256 << 10
	maxFrame   = 4 << 20
	maxCommand = 2 << 20
	maxBatch   = 4096 // items of a frame of commands
)

// verdict says what became of one attempt of a call.
type verdict uint8

const (
	answered  verdict = 0 // the body is its answer
	notTaken  verdict = 1 // certainly not in the log by this attempt: try elsewhere
	uncertain verdict = 2 // perhaps in the log
)

var errMalformed = errors.New("consensus: malformed frame")

func appendItem(b []byte, id uint64, body []byte) []byte {
	b = binary.AppendUvarint(b, id)
	b = binary.AppendUvarint(b, uint64(len(body)))
	return append(b, body...)
}

// appendBody appends the encoding of m with its length in front.
func appendBody(b []byte, m machine.Message) []byte {
	// The length is known only afterwards: room for two bytes is left, enough for
	// nearly every answer, and a longer one is moved by a byte or two.
	at := len(b)
	b = append(b, 0, 0)
	b = machine.Append(b, m)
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

func appendAnswer(b []byte, id uint64, v verdict, r *machine.Result) []byte {
	b = binary.AppendUvarint(b, id)
	b = append(b, byte(v))
	if v != answered {
		return append(b, 0)
	}
	return appendBody(b, r)
}

// parser reads a payload from its front. The first malformed part sets bad, and
// everything read after that is zero.
type parser struct {
	b   []byte
	bad bool
}

func (p *parser) more() bool { return len(p.b) > 0 && !p.bad }

// number takes a number of more than 64 bits for malformed, like one that is cut short.
func (p *parser) number() uint64 {
	v, n := binary.Uvarint(p.b)
	if n <= 0 {
		p.bad, p.b = true, nil
		return 0
	}
	p.b = p.b[n:]
	return v
}

// fixed hands out a part of the payload, which is the stream's buffer: whoever keeps it has
// copied the payload before.
func (p *parser) fixed(n int) []byte {
	if n > len(p.b) {
		p.bad, p.b = true, nil
		return nil
	}
	got := p.b[:n:n]
	p.b = p.b[n:]
	return got
}

func (p *parser) body() []byte {
	n := p.number()
	if n > uint64(len(p.b)) {
		p.bad, p.b = true, nil
		return nil
	}
	return p.fixed(int(n))
}

func (p *parser) err() error {
	if p.bad {
		return errMalformed
	}
	return nil
}

func appendHello(b []byte, hash [hashBytes]byte, sessions []machine.SessionID) []byte {
	b = append(b, protocolVersion)
	b = append(b, hash[:]...)
	return appendSessions(b, sessions)
}

func appendSessions(b []byte, sessions []machine.SessionID) []byte {
	for _, s := range sessions {
		b = binary.AppendUvarint(b, uint64(s))
	}
	return b
}

func (p *parser) sessions() []machine.SessionID {
	var all []machine.SessionID
	for p.more() {
		all = append(all, machine.SessionID(p.number()))
	}
	return all
}

// hello reads version and genesis hash and reports whether both are ours. The zero hash, that of
// a node without a cluster, matches nothing.
func (p *parser) hello(hash [hashBytes]byte) bool {
	v := p.fixed(1)
	h := p.fixed(hashBytes)
	return !p.bad && v[0] == protocolVersion && [hashBytes]byte(h) == hash && hash != [hashBytes]byte{}
}

func appendMoved(b []byte, term uint64, leader string) []byte {
	return append(binary.AppendUvarint(b, term), leader...)
}

func (p *parser) moved() (term uint64, leader string) {
	term = p.number()
	leader = string(p.b)
	p.b = nil
	return term, leader
}

// reply is the answer to one attempt of a call.
type reply struct {
	id      uint64
	verdict verdict
	result  machine.Result
}

// replies reads a frame of answers into a slice that is used again for the next one.
func (p *parser) replies(into []reply) ([]reply, error) {
	own := bytes.Clone(p.b) // bodies live on in the results
	p.b = own
	for p.more() {
		r := reply{id: p.number()}
		if v := p.fixed(1); v != nil {
			r.verdict = verdict(v[0])
		}
		body := p.body()
		if p.bad {
			break
		}
		if into = append(into, r); r.verdict == answered {
			if err := machine.Decode(body, &into[len(into)-1].result); err != nil {
				return into, err
			}
		}
	}
	return into, p.err()
}

// events copies the frame, because the owners of the events look at them when the next frame is
// already in the stream's buffer.
func (p *parser) events() ([]machine.Event, error) {
	p.b = bytes.Clone(p.b)
	var all []machine.Event
	for p.more() {
		body := p.body()
		if p.bad {
			break
		}
		var e machine.Event
		if err := machine.Decode(body, &e); err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, p.err()
}

// clusterTag is what gossip has room for of a genesis hash.
func clusterTag(h [hashBytes]byte) uint64 { return binary.BigEndian.Uint64(h[:8]) }

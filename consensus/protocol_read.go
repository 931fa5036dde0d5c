package consensus

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/clatter-go/clatter/internal/machine"
)

// Staleness says how old the answer to a read may be. The zero value asks for a
// linearizable read.
type Staleness struct {
	MaxAge  time.Duration // how long ago the state may have been current; [AnyAge] sets no bound
	AtLeast machine.Rev   // the state has this revision, or a later one
}

// sight is what a replica says to a stale read.
type sight struct {
	old    bool // it is not what was asked for: the replica is out of touch, and older
	age    time.Duration
	rev    machine.Rev
	result machine.Result // unless old
}

const methodGlance = "consensus/glance"

// appendGlance writes hello | greatest age in ns | least revision | query.
func appendGlance(b []byte, hash [hashBytes]byte, s Staleness, q *machine.Query) []byte {
	b = appendHello(b, hash, nil)
	b = binary.AppendUvarint(b, uint64(s.MaxAge))
	b = binary.AppendUvarint(b, uint64(s.AtLeast))
	return machine.Append(b, q)
}

func (p *parser) glance(hash [hashBytes]byte) (s Staleness, q *machine.Query, err error) {
	if !p.hello(hash) {
		return s, nil, errMalformed
	}
	s = Staleness{MaxAge: time.Duration(p.number()), AtLeast: machine.Rev(p.number())}
	q = new(machine.Query)
	return s, q, errors.Join(p.err(), machine.Decode(p.b, q))
}

// appendSight writes 1 if it is too old, else 0 | age in ns | revision | result.
func appendSight(b []byte, s sight) []byte {
	b = append(b, 0)
	if s.old {
		b[len(b)-1] = 1
	}
	b = binary.AppendUvarint(b, uint64(s.age))
	b = binary.AppendUvarint(b, uint64(s.rev))
	return machine.Append(b, &s.result)
}

func (p *parser) sight() (s sight, err error) {
	old := p.fixed(1)
	s.age, s.rev = time.Duration(p.number()), machine.Rev(p.number())
	if p.bad {
		return s, errMalformed
	}
	s.old = old[0] != 0
	return s, machine.Decode(p.b, &s.result)
}

// Frames of a snapshot stream, on the bulk connection.
//
//	offer  hello, length and bytes of the MsgSnap, bytes and SHA-256 of the body   sender
//	have   bytes that are safe here: the first says where to begin               receiver
//	chunk  offset, CRC32C of the data, data                                      sender
//	end    nothing: the receiver verifies what it has                            sender
//	done   1 if the sender need not come again, else 0                           receiver
//
// A node that wants a copy of the state for itself asks for it instead of an offer:
//
//	copy    hello                                                                who asks
//	copied  index, revision, bytes of the state                                  voter
//	part    the next bytes                                                       voter
const (
	frameOffer byte = 1 + iota
	frameHave
	frameChunk
	frameEnd
	frameDone
	frameCopy
	frameCopied
	framePart
)

// maxSnapshot bounds the body of a snapshot that is received: its state is restored in
// memory.
const maxSnapshot = 16 << 30

// Copy is the whole replicated state as it was after one entry.
type Copy struct {
	Index uint64 // of the entry in the log
	Rev   machine.Rev
	State []byte // as the machine encodes it
}

// appendCopied writes index | revision | bytes of the state, as varints. The state follows in
// parts, between which the pacer can wait.
func appendCopied(b []byte, c *Copy, size uint64) []byte {
	b = binary.AppendUvarint(b, c.Index)
	b = binary.AppendUvarint(b, uint64(c.Rev))
	return binary.AppendUvarint(b, size)
}

func (p *parser) copied() (c *Copy, size uint64) {
	c = &Copy{Index: p.number(), Rev: machine.Rev(p.number())}
	size = p.number()
	p.bad = p.bad || size > maxSnapshot
	return c, size
}

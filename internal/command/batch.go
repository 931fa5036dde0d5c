package command

import (
	"errors"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/version"
)

// MaxParts is the number of parts that a [Batch] may have.
const MaxParts = 256

// maxDenial is the length at which the text of a denied part is cut.
const maxDenial = 4 << 10

var errTooManyParts = errors.New("a batch has too many parts")

// Single returns the op of each part of a [Batch], and any other op unchanged.
func (op Op) Single() Op {
	switch op {
	case OpSubmitBatch:
		return OpSubmit
	case OpFinishBatch:
		return OpFinish
	case OpTxnBatch:
		return OpTxn
	default:
		return op
	}
}

// Batched reports whether the body of the command is a [Batch].
func (op Op) Batched() bool { return op.Single() != op }

// Batch carries several commands of one kind under one sequence number. They are applied in order,
// and each succeeds or fails by itself. The answer's Body is a BatchAnswer.
type Batch struct{ Parts []Part }

// Part is one command of a [Batch].
type Part struct {
	Body []byte

	// Denied says that the sender lacks a permission, and Body says which. The part is answered
	// Invalid with that text. The denial is in the log so that every copy of the batch gets the same
	// answer, even if the policy changes between them.
	Denied bool

	Once OnceKey // as [Cmd.Once]; only the parts of OpTxnBatch have one
}

// Cmd returns the part as a command of its own. batch is the command that carries it.
func (m *Part) Cmd(batch *Cmd) Cmd {
	c := Cmd{Session: batch.Session, Op: batch.Op.Single(), Body: m.Body, Headroom: batch.Headroom}
	if batch.Op == OpTxnBatch {
		c.Once = m.Once
	}
	return c
}

// NewBatch encodes n commands. It is done with each message before it asks for the next.
func NewBatch(n, sizeHint int, part func(i int) Message) *Batch {
	m := &Batch{Parts: make([]Part, n)}
	k := new(codec.Writer(make([]byte, 0, sizeHint), 0))
	for i := range m.Parts {
		part(i).Fields(k)
		m.Parts[i].Body = k.Written()
		*k = codec.Writer(k.Written()[len(k.Written()):], 0)
	}
	return m
}

// Fields implements [Message].
func (m *Batch) Fields(k *codec.Coder) {
	if ahead := *k; k.Reading && ahead.Count(0) > MaxParts {
		k.Err = errTooManyParts
		return
	}
	codec.List(k, &m.Parts)
}

// Fields implements [Message].
func (m *Part) Fields(k *codec.Coder) {
	k.Bytes(&m.Body)
	k.Bool(&m.Denied)
	if k.Has(version.JoinedPuts) && (k.Reading || m.Once.Key != "") {
		m.Once.Fields(k)
	}
}

// DenyParts replaces the parts of a well-formed batch for which denial returns a text.
func (c *Cmd) DenyParts(denial func(part Cmd) string) (changed bool) {
	var m Batch
	if Decode(c.Body, &m) != nil {
		return false // the state machine applies none of it
	}
	for i, p := range m.Parts {
		if p.Denied {
			continue
		}
		if text := denial(p.Cmd(c)); text != "" {
			m.Parts[i], changed = Part{Body: []byte(text[:min(len(text), maxDenial)]), Denied: true}, true
		}
	}
	if changed {
		c.Body = Encode(&m)
	}
	return changed
}

// BatchAnswer has the result of each part of a [Batch].
type BatchAnswer struct{ Results []Result }

// Fields implements [Message].
func (m *BatchAnswer) Fields(k *codec.Coder) { codec.List(k, &m.Results) }

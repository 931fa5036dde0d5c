package wire

import (
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// These limits decide which transactions are valid, so all replicas must agree on them.
const (
	MaxReplicas = 13
	MaxTx       = 512 << 10 // bytes of a signed batch
	MaxCalls    = 1024      // in one batch
	MaxCommand  = 256 << 10 // bytes of a command or query
	MaxCharter  = 400 << 10 // bytes of an encoded charter
	MaxLetter   = 8 << 20   // bytes of a signed letter
	MaxAnswers  = 1 << 15   // in one letter, and as many events
	Window      = 256       // by how many numbers a batch may be overtaken

	// Step is how far one round of votes advances cluster time.
	Step = 250 * time.Millisecond

	// MaxTTL limits sessions and lock delays. Either would otherwise outlast the charter's MaxHold.
	MaxTTL = time.Minute
)

// ClientID tells apart the clients that use one member's key. It is random.
type ClientID [16]byte

// Stream is one client's series of numbered batches and letters.
type Stream struct {
	Client ClientID

	// Birth is a block height that the cluster had reached when the client began the stream. Replicas
	// that forget a stream remember only that no stream this old may begin, which prevents replays.
	Birth uint64
}

func (s *Stream) write(w *Writer) { w.Fixed(s.Client[:]); w.Uint(s.Birth) }
func (s *Stream) read(r *Reader)  { r.Fixed(s.Client[:]); s.Birth = r.Uint() }

// CallKind says what the body of a call is.
type CallKind uint8

// The kinds of calls. The numbers are stored in blocks.
const (
	CallCommand CallKind = 1 // a command.Cmd
	CallQuery   CallKind = 2 // a command.Query
	CallCertify CallKind = 3 // a command.Guard
	CallAmend   CallKind = 4 // an Amendment
)

// Call is one request of a client. It keeps its ID when it is sent again in another batch.
type Call struct {
	ID   uint64
	Kind CallKind
	Body []byte
}

// Batch is what a member signs. It is executed at most once.
type Batch struct {
	Stream
	Number uint64 // from 1
	Step   uint64 // the newest step of cluster time that the client knew of
	Calls  []Call
}

// Encode returns the body of the signed message.
func (m *Batch) Encode() []byte {
	size := 64
	for i := range m.Calls {
		size += 12 + len(m.Calls[i].Body)
	}
	w := make(Writer, 0, size)
	m.write(&w)
	w.Uint(m.Number)
	w.Uint(m.Step)
	w.Count(len(m.Calls))
	for _, c := range m.Calls {
		w.Uint(c.ID)
		w.Uint(uint64(c.Kind))
		w.Bytes(c.Body)
	}
	return w
}

// Decode reads what Encode wrote. The calls alias b.
func (m *Batch) Decode(b []byte) error {
	r := NewReader(b)
	m.read(r)
	m.Number, m.Step = r.Uint(), r.Uint()
	m.Calls = make([]Call, r.Count(MaxCalls))
	for i := range m.Calls {
		m.Calls[i] = Call{ID: r.Uint(), Kind: CallKind(r.Byte()), Body: r.Bytes()}
	}
	if m.Number == 0 || len(m.Calls) == 0 {
		r.Fail("a batch needs a number and a call")
	}
	return r.End()
}

// Vote says that a step of cluster time is over by the clock of the replica that signs it.
type Vote struct{ Step uint64 }

// Encode returns the body of the signed message.
func (m *Vote) Encode() []byte { return Number(m.Step) }

// Decode reads what Encode wrote.
func (m *Vote) Decode(b []byte) (err error) {
	m.Step, err = ReadNumber(b)
	return err
}

// Number encodes a message that consists of one integer.
func Number(v uint64) []byte {
	var w Writer
	w.Uint(v)
	return w
}

// ReadNumber reads what Number wrote.
func ReadNumber(b []byte) (uint64, error) {
	r := NewReader(b)
	v := r.Uint()
	return v, r.End()
}

// Verdict says whether a call reached the state machine.
type Verdict uint8

// The verdicts. With Denied and Rejected, the Body of the result gives the reason.
const (
	Answered Verdict = 0
	Denied   Verdict = 1 // the member may not do this
	Rejected Verdict = 2 // the amendment is not valid
	Again    Verdict = 3 // this copy was not executed: send the call in another batch
)

// Answer answers one call.
type Answer struct {
	ID      uint64
	Verdict Verdict
	Result  command.Result
}

// Letter has all that one block means for one stream. Honest replicas write identical letters.
type Letter struct {
	Member Key
	Stream
	Number  uint64 // from 1, without gaps
	Step    uint64 // of cluster time, after the block
	Answers []Answer
	Events  []command.Event // of the client's sessions
	Lost    bool            // some events did not fit
}

// Encode returns the body of the signed message.
func (m *Letter) Encode() []byte {
	size := 96
	for i := range m.Answers {
		size += 20 + len(m.Answers[i].Result.Body)
	}
	w := make(Writer, 0, size)
	w.Fixed(m.Member[:])
	m.write(&w)
	w.Uint(m.Number)
	w.Uint(m.Step)
	w.Count(len(m.Answers))
	for i := range m.Answers {
		a := &m.Answers[i]
		w.Uint(a.ID)
		w.Uint(uint64(a.Verdict))
		w.Uint(uint64(a.Result.Code))
		w.Uint(uint64(a.Result.Token))
		w.Uint(uint64(a.Result.Rev))
		w.Uint(a.Result.N)
		w.Bytes(a.Result.Body)
	}
	w.Count(len(m.Events))
	for i := range m.Events {
		w.Bytes(command.Encode(&m.Events[i]))
	}
	w.Flag(m.Lost)
	return w
}

func (m *Letter) readHead(r *Reader) {
	r.Fixed(m.Member[:])
	m.read(r)
	m.Number, m.Step = r.Uint(), r.Uint()
}

// DecodeHead reads the fields before Answers.
func (m *Letter) DecodeHead(b []byte) error {
	r := NewReader(b)
	m.readHead(r)
	return r.err
}

// Decode reads what Encode wrote. The bodies alias b.
func (m *Letter) Decode(b []byte) error {
	r := NewReader(b)
	m.readHead(r)
	m.Answers = make([]Answer, r.Count(MaxAnswers))
	for i := range m.Answers {
		m.Answers[i] = Answer{ID: r.Uint(), Verdict: Verdict(r.Byte()), Result: command.Result{
			Code: command.Code(r.Byte()), Token: command.Token(r.Uint()), Rev: command.Rev(r.Uint()), N: r.Uint(), Body: r.Bytes(),
		}}
	}
	m.Events = make([]command.Event, r.Count(MaxAnswers))
	for i := range m.Events {
		if command.Decode(r.Bytes(), &m.Events[i]) != nil {
			r.Fail("invalid event")
		}
	}
	m.Lost = r.Flag()
	return r.End()
}

// Grant says that a member was given a lock or a leadership under a token.
type Grant struct {
	Name     string
	Election bool
	Token    uint64
	Holder   Key
}

// Encode returns the body of the signed message.
func (m *Grant) Encode() []byte {
	var w Writer
	w.Text(m.Name)
	w.Flag(m.Election)
	w.Uint(m.Token)
	w.Fixed(m.Holder[:])
	return w
}

// Decode reads what Encode wrote.
func (m *Grant) Decode(b []byte) error {
	r := NewReader(b)
	m.Name, m.Election, m.Token = r.Text(), r.Flag(), r.Uint()
	r.Fixed(m.Holder[:])
	return r.End()
}

// Certificate is a Grant with the signatures of replicas.
type Certificate struct {
	Cluster    string
	Grant      Grant
	Signatures []Signature
}

// Encode returns the bytes that a holder shows to a resource.
func (m *Certificate) Encode() []byte {
	w := Writer{Format}
	w.Text(m.Cluster)
	w.Bytes(m.Grant.Encode())
	w.Count(len(m.Signatures))
	for i := range m.Signatures {
		m.Signatures[i].write(&w)
	}
	return w
}

// Decode reads what Encode wrote.
func (m *Certificate) Decode(b []byte) error {
	r := NewReader(b)
	if format := r.Byte(); r.err == nil && format != Format {
		r.Fail(fmt.Sprintf("certificate format %d, but this build reads format %d", format, Format))
	}
	m.Cluster = r.Text()
	if m.Grant.Decode(r.Bytes()) != nil {
		r.Fail("invalid grant")
	}
	m.Signatures = make([]Signature, r.Count(MaxReplicas))
	for i := range m.Signatures {
		m.Signatures[i].read(r)
	}
	return r.End()
}

// Amendment is an encoded charter with the approvals of replicas.
type Amendment struct {
	Charter   []byte
	Approvals [][]byte
}

// Encode returns the body of the call.
func (m *Amendment) Encode() []byte {
	var w Writer
	w.Bytes(m.Charter)
	w.Count(len(m.Approvals))
	for _, a := range m.Approvals {
		w.Bytes(a)
	}
	return w
}

// Decode reads what Encode wrote. The fields alias b.
func (m *Amendment) Decode(b []byte) error {
	r := NewReader(b)
	m.Charter = r.Bytes()
	m.Approvals = make([][]byte, r.Count(MaxReplicas))
	for i := range m.Approvals {
		m.Approvals[i] = r.Bytes()
	}
	return r.End()
}

// Wait asks a replica to say when a watch has something to read. The reply is only a hint: the
// client then reads the history through the log.
type Wait struct {
	ID    uint64
	Topic command.Topic
	Name  string
	After command.Rev
}

// Encode returns the payload of the frame.
func (m *Wait) Encode() []byte {
	var w Writer
	w.Uint(m.ID)
	w.Uint(uint64(m.Topic))
	w.Text(m.Name)
	w.Uint(uint64(m.After))
	return w
}

// Decode reads what Encode wrote.
func (m *Wait) Decode(b []byte) error {
	r := NewReader(b)
	m.ID, m.Topic, m.Name, m.After = r.Uint(), command.Topic(r.Byte()), r.Text(), command.Rev(r.Uint())
	if len(m.Name) > 1<<10 {
		r.Fail("name too long")
	}
	return r.End()
}

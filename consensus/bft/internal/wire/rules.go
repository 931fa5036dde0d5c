package wire

// Upgrade raises the cluster's rules. Its signatures are those of KindConsent messages.
type Upgrade struct {
	Rules    uint64
	Consents []Signature
}

// Encode returns the body of the signed message.
func (m *Upgrade) Encode() []byte {
	var w Writer
	w.Uint(m.Rules)
	w.Count(len(m.Consents))
	for i := range m.Consents {
		m.Consents[i].write(&w)
	}
	return w
}

// Decode reads what Encode wrote.
func (m *Upgrade) Decode(b []byte) error {
	r := NewReader(b)
	m.Rules = r.Uint()
	m.Consents = make([]Signature, r.Count(MaxReplicas))
	for i := range m.Consents {
		m.Consents[i].read(r)
	}
	return r.End()
}

// MaxSpan is how many steps one block can advance cluster time.
const MaxSpan = 24

// Span is the time vote of the second rules: Steps steps are over, beginning with Step.
type Span struct {
	Step   uint64
	Steps  uint64 // from 1 to MaxSpan
	Height uint64 // of the signer's last block; more than one step counts only in the next
	Lazy   bool   // nothing is due, so the vote waits for a block and does not cause one
}

// Encode returns the body of the signed message.
func (m *Span) Encode() []byte {
	var w Writer
	w.Uint(m.Step)
	w.Uint(m.Steps)
	w.Uint(m.Height)
	w.Flag(m.Lazy)
	return w
}

// Decode reads what Encode wrote.
func (m *Span) Decode(b []byte) error {
	r := NewReader(b)
	m.Step, m.Steps, m.Height, m.Lazy = r.Uint(), r.upTo(MaxSpan), r.Uint(), r.Flag()
	if m.Steps == 0 {
		r.Fail("a span needs a step")
	}
	return r.End()
}

package wire

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
)

// Format is the first byte of every signed message. Blocks store these messages, so a changed
// layout needs a new number.
const Format = 1

// Kind says what a signed message is. The signature covers it.
type Kind uint8

// The kinds of signed messages. The numbers are stored in blocks.
const (
	KindBatch    Kind = 1 // by a member: a Batch
	KindVote     Kind = 2 // by a replica: a Vote
	KindLetter   Kind = 3 // by a replica: a Letter
	KindGrant    Kind = 4 // by a replica: a Grant
	KindApproval Kind = 5 // by a replica: the hashes of a charter and of its successor
	KindConsent  Kind = 6 // by a replica: the number of the rules that it is ready to follow
	KindUpgrade  Kind = 7 // by a replica: an Upgrade
	KindSpan     Kind = 8 // by a replica: a Span
)

// Key is an Ed25519 public key that can index a map.
type Key [ed25519.PublicKeySize]byte

// KeyOf converts a public key. One of the wrong length becomes the zero Key, which no charter admits.
func KeyOf(key ed25519.PublicKey) Key {
	if len(key) != ed25519.PublicKeySize {
		return Key{}
	}
	return Key(key)
}

// PublicOf returns the public half of a well-formed private key.
func PublicOf(key ed25519.PrivateKey) Key { return Key(key[ed25519.SeedSize:]) }

// Signature is a signature together with its signer.
type Signature struct {
	Signer Key
	Value  [ed25519.SignatureSize]byte
}

func (s *Signature) write(w *Writer) { w.Fixed(s.Signer[:]); w.Fixed(s.Value[:]) }
func (s *Signature) read(r *Reader)  { r.Fixed(s.Signer[:]); r.Fixed(s.Value[:]) }

// Valid reports whether s signs a message of this kind and cluster whose body has the digest.
func (s *Signature) Valid(kind Kind, cluster string, digest [sha256.Size]byte) bool {
	return ed25519.Verify(s.Signer[:], signedBytes(kind, cluster, digest), s.Value[:])
}

// signedBytes begins with a text that separates these signatures from those that TLS and the engine
// make with the same key.
func signedBytes(kind Kind, cluster string, digest [sha256.Size]byte) []byte {
	w := append(make(Writer, 0, 128), "clatter bft\x00"...)
	w = append(w, Format, byte(kind))
	w.Text(cluster)
	w.Fixed(digest[:])
	return w
}

// Signed is a decoded message whose signature has not been verified.
type Signed struct {
	Kind Kind
	Signature
	Body   []byte
	Digest [sha256.Size]byte // of Body, so it is equal for all who sign the same
}

// Sign returns a signed message.
func Sign(kind Kind, cluster string, key ed25519.PrivateKey, body []byte) []byte {
	s := Signature{Signer: PublicOf(key)}
	copy(s.Value[:], ed25519.Sign(key, signedBytes(kind, cluster, sha256.Sum256(body))))
	w := append(make(Writer, 0, 2+len(s.Signer)+len(s.Value)+len(body)), Format, byte(kind))
	s.write(&w)
	w.Fixed(body)
	return w
}

// Peek decodes a signed message but leaves Digest zero. Body aliases b.
func Peek(b []byte) (Signed, error) {
	var s Signed
	r := NewReader(b)
	if format := r.Byte(); r.err == nil && format != Format {
		r.Fail(fmt.Sprintf("message format %d, but this build reads format %d", format, Format))
	}
	s.Kind = Kind(r.Byte())
	s.read(r)
	s.Body = r.rest
	return s, r.err
}

// Open decodes a signed message. Body aliases b.
func Open(b []byte) (Signed, error) {
	s, err := Peek(b)
	s.Digest = sha256.Sum256(s.Body)
	return s, err
}

// Verify reports whether the message was signed by its Signer for this cluster.
func (s *Signed) Verify(cluster string) bool { return s.Valid(s.Kind, cluster, s.Digest) }

// ID identifies a message including its signature.
type ID [sha256.Size]byte

// ID covers the signature too. Otherwise a replica that has cached a genuine message would accept a
// copy with a broken signature, which the other replicas skip.
func (s *Signed) ID() ID {
	w := append(make(Writer, 0, 160), byte(s.Kind))
	s.write(&w)
	w.Fixed(s.Digest[:])
	return sha256.Sum256(w)
}

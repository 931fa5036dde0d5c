package server

import (
	"crypto/ed25519"
	"errors"
	"hash/maphash"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/bft/internal/app"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
)

// MaxTx is the size of the largest valid transaction.
const MaxTx = wire.MaxTx

var (
	// ErrSignature is the error of a transaction that its signer has not signed.
	ErrSignature = errors.New("its signature is invalid")

	// ErrBusy is the error of a transaction whose signer has too many others waiting for a block.
	ErrBusy = errors.New("its signer has too many pending transactions")
)

// IsVote reports whether tx claims to be a time vote. An engine orders these first.
func IsVote(tx []byte) bool {
	s, err := wire.Peek(tx)
	return err == nil && (s.Kind == wire.KindVote || s.Kind == wire.KindSpan)
}

// SpanOf returns the span that tx votes for, or the zero Span. An engine keeps only a replica's
// latest span for each step, and begins no block for a lazy one.
func SpanOf(tx []byte) (span wire.Span) {
	if s, err := wire.Peek(tx); err != nil || s.Kind != wire.KindSpan || span.Decode(s.Body) != nil {
		return wire.Span{}
	}
	return span
}

// Signer returns the key by which tx claims to be signed, or nil.
func Signer(tx []byte) ed25519.PublicKey {
	s, err := wire.Peek(tx)
	if err != nil {
		return nil
	}
	return s.Signer[:]
}

// Check returns nil if an engine should keep tx, or go on keeping it. It verifies a signature only
// the first time, and Apply uses that result too.
func (s *Server) Check(raw []byte) error {
	tx, err := app.Parse(raw)
	if err != nil {
		return err
	}
	s.mu.RLock()
	err = s.app.Admit(tx)
	s.mu.RUnlock()
	if err == nil && !tx.Authentic(s.verify) {
		return ErrSignature
	}
	// Under the lock, or a transaction that is applied just now would stay on the books.
	s.mu.RLock()
	defer s.mu.RUnlock()
	if err == nil {
		err = s.app.Admit(tx)
	}
	if err != nil {
		s.pending.ordered([][]byte{raw})
		return err
	}
	if tx.Kind == wire.KindSpan {
		return nil // the engine limits them; see SpanOf
	}
	return s.pending.add(tx, raw)
}

func (s *Server) verify(signed *wire.Signed) bool {
	id := signed.ID()
	if s.verified.has(id) {
		return true
	}
	if !signed.Verify(s.cluster) {
		return false
	}
	s.verified.add(id)
	return true
}

const maxVerified = 1 << 14

// verified remembers the latest valid signatures, in two generations.
type verified struct {
	mu         sync.Mutex
	young, old map[wire.ID]bool
}

func (v *verified) has(id wire.ID) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.young[id] || v.old[id]
}

func (v *verified) add(id wire.ID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.young == nil || len(v.young) >= maxVerified {
		v.young, v.old = map[wire.ID]bool{}, v.young
	}
	v.young[id] = true
}

const (
	maxPendingBatches = 1024
	maxPendingBytes   = 4 << 20
	maxPendingVotes   = 8

	// pendingFor is after how long a transaction that was neither ordered nor checked again counts as
	// dropped by the engine.
	pendingFor = 30 * time.Second
)

// pending limits what one signer can have in the engine's pool. It has no effect on the state.
type pending struct {
	mu       sync.Mutex
	bySigner map[wire.Key]*backlog
}

type backlog struct {
	txs   map[uint64]pendingTx // by fingerprint
	bytes int
	swept time.Time
}

type pendingTx struct {
	size    int
	checked time.Time
	step    uint64 // of a vote
}

var seed = maphash.MakeSeed()

func (p *pending) add(tx *app.Tx, raw []byte) error {
	id, now := maphash.Bytes(seed, raw), time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.bySigner == nil {
		p.bySigner = map[wire.Key]*backlog{}
	}
	b := p.bySigner[tx.Signer]
	if b == nil {
		b = &backlog{txs: map[uint64]pendingTx{}}
		p.bySigner[tx.Signer] = b
	}

	if now.Sub(b.swept) >= time.Second {
		b.swept = now
		for other, t := range b.txs {
			if now.Sub(t.checked) >= pendingFor {
				b.remove(other)
			}
		}
	}

	limit := maxPendingBatches
	if tx.Kind == wire.KindVote {
		limit = maxPendingVotes
		b.dropVotesBefore(tx.Vote.Step)
	}
	// A transaction that is checked again must not count twice against the limits.
	b.remove(id)
	if len(b.txs) >= limit || b.bytes+len(raw) > maxPendingBytes {
		return ErrBusy
	}

	b.txs[id] = pendingTx{size: len(raw), checked: now, step: tx.Vote.Step}
	b.bytes += len(raw)
	return nil
}

// dropVotesBefore forgets the votes that came too late to be ordered. A replica votes for at most
// one step ahead, so those are all but the last two steps.
func (b *backlog) dropVotesBefore(step uint64) {
	for id, t := range b.txs {
		if t.step+1 < step {
			b.remove(id)
		}
	}
}

func (b *backlog) remove(id uint64) {
	b.bytes -= b.txs[id].size
	delete(b.txs, id)
}

// ordered takes transactions off the books.
func (p *pending) ordered(txs [][]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, raw := range txs {
		if s, err := wire.Peek(raw); err == nil && p.bySigner[s.Signer] != nil {
			p.bySigner[s.Signer].remove(maphash.Bytes(seed, raw))
		}
	}
}

func (p *pending) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bySigner = nil
}

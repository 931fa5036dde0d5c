package engine

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"slices"
	"sync"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/mempool"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
)

const (
	maxPoolBytes      = 64 << 20
	maxPoolTxs        = 16384
	maxVotesPerSigner = 16
	maxForwardBytes   = 1 << 20 // in one pass
	txOverhead        = 16      // an upper bound of a transaction's framing in a block

	// poolTTL is how long a transaction is kept after it was last offered. A client that still waits offers it again.
	poolTTL = 30 * time.Second
)

var errPoolFull = errors.New("too many requests are waiting to be ordered")

// pool holds the transactions that wait for a block. It is CometBFT's mempool.
type pool struct {
	mempool.NopMempool
	check     func([]byte) error
	available chan struct{}

	mu      sync.Mutex
	entries []*entry // in order of arrival
	known   map[[32]byte]*entry
	votes   map[string]int // time votes by signer
	bytes   int
	blocks  uint64    // counts the calls of Update
	height  int64     // of the last Update
	waiting time.Time // since when the next block has been needed, or zero
	budget  budget
}

type entry struct {
	tx        []byte
	sum       [32]byte
	voter     string    // empty unless tx is a time vote
	span      wire.Span // zero unless tx is one
	arrived   time.Time
	offered   time.Time // last
	forwarded bool
}

func newPool(check func([]byte) error) *pool {
	return &pool{check: check, available: make(chan struct{}, 1), known: map[[32]byte]*entry{}, votes: map[string]int{},
		budget: budget{timeout: DefaultTimeout, bytes: firstBudget}}
}

func (p *pool) add(tx []byte, forwarded bool) error {
	e := &entry{sum: sha256.Sum256(tx), arrived: time.Now(), forwarded: forwarded}
	p.mu.Lock()
	known, blocks := p.known[e.sum], p.blocks
	cmp.Or(known, e).offered = e.arrived
	p.mu.Unlock()
	if known != nil {
		return nil
	}
	if err := p.check(tx); err != nil { // verifies a signature, so it runs outside the lock
		return err
	}
	e.tx = slices.Clone(tx)
	if server.IsVote(tx) {
		e.voter, e.span = string(server.Signer(tx)), server.SpanOf(tx)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.known[e.sum] != nil {
		return nil
	}
	if p.blocks != blocks { // a block may have executed it meanwhile
		if err := p.check(tx); err != nil {
			return err
		}
	}
	if e.span.Steps > 0 {
		if slices.ContainsFunc(p.entries, func(o *entry) bool { return o.replaces(e) }) {
			return nil
		}
		p.drop(e.replaces)
	}
	if e.voter != "" {
		if p.votes[e.voter] >= maxVotesPerSigner {
			return errPoolFull
		}
		p.votes[e.voter]++
	} else if p.bytes+len(tx) > maxPoolBytes || len(p.entries) >= maxPoolTxs {
		return errPoolFull
	}
	p.entries, p.known[e.sum] = append(p.entries, e), e
	p.bytes += len(tx)
	if e.eager() {
		p.need()
	}
	return nil
}

// eager reports whether the transaction is a reason to make a block.
func (e *entry) eager() bool { return !e.span.Lazy }

// replaces reports whether both are spans of one replica for one step, and e is not the earlier.
func (e *entry) replaces(o *entry) bool {
	a, b := e.span, o.span
	return a.Steps > 0 && b.Steps > 0 && e.voter == o.voter && a.Step == b.Step && cmp.Or(cmp.Compare(a.Height, b.Height), cmp.Compare(a.Steps, b.Steps)) >= 0
}

// drop requires p.mu.
func (p *pool) drop(obsolete func(*entry) bool) {
	p.entries = slices.DeleteFunc(p.entries, func(e *entry) bool {
		if !obsolete(e) {
			return false
		}
		delete(p.known, e.sum)
		p.bytes -= len(e.tx)
		if e.voter != "" {
			p.votes[e.voter]--
		}
		return true
	})
}

// wake begins a round for a peer that needs a block after height.
func (p *pool) wake(height int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if height >= p.height {
		p.need()
	}
}

// need asks for a block, once for each height. p.mu is held.
func (p *pool) need() {
	if !p.waiting.IsZero() {
		return
	}
	p.waiting = time.Now()
	select {
	case p.available <- struct{}{}:
	default:
	}
}

// TxsAvailable starts a round.
func (p *pool) TxsAvailable() <-chan struct{} { return p.available }

// Update drops a block's transactions, and those that it made obsolete.
func (p *pool) Update(height int64, txs types.Txs, _ []*abci.ExecTxResult, _ mempool.PreCheckFunc, _ mempool.PostCheckFunc) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.blocks++
	size := 0
	for _, tx := range txs {
		delete(p.known, sha256.Sum256(tx))
		size += len(tx)
	}
	if p.waiting.IsZero() {
		size = 0 // a block that this replica did not wait for says nothing about the links
	}
	p.budget.committed(size, time.Since(p.waiting))
	p.height, p.waiting = height, time.Time{}
	p.drop(func(e *entry) bool { return p.known[e.sum] == nil || p.check(e.tx) != nil })
	select {
	case <-p.available:
	default:
	}
	if slices.ContainsFunc(p.entries, (*entry).eager) {
		p.need()
	}
	return nil
}

// overdue drops the expired transactions. It returns, once, each request that has waited for longer
// than age, and reports whether anything has.
func (p *pool) overdue(age time.Duration) (txs [][]byte, late bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, size := time.Now(), 0
	p.drop(func(e *entry) bool { return now.Sub(e.offered) >= poolTTL })
	for _, e := range p.entries {
		if size > maxForwardBytes || now.Sub(e.arrived) < age {
			break
		}
		late = late || e.eager()
		if e.eager() && !e.forwarded {
			e.forwarded = true
			txs, size = append(txs, e.tx), size+len(e.tx)
		}
	}
	return txs, late || (!p.waiting.IsZero() && now.Sub(p.waiting) >= age)
}

// oldest returns the transaction that has needed a block for longest, or nil.
func (p *pool) oldest() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.entries, (*entry).eager); i >= 0 {
		return p.entries[i].tx
	}
	return nil
}

// progress returns the number of requests, the round, and for how long a block has been needed.
func (p *pool) progress() (requests, round int, waited time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	requests = len(p.entries)
	for _, n := range p.votes {
		requests -= n
	}
	if !p.waiting.IsZero() {
		waited = time.Since(p.waiting)
	}
	return requests, int(p.budget.round), waited
}

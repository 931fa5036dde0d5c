package engine

import (
	"crypto/sha256"
	"errors"
	"slices"
	"sync"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/mempool"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/consensus/bft/internal/server"
)

const (
	maxPoolBytes      = 64 << 20
	maxPoolTxs        = 16384
	maxVotesPerSigner = 16
	maxForwardBytes   = 1 << 20 // in one pass
	txOverhead        = 16      // an upper bound of a transaction's framing in a block
)

var errPoolFull = errors.New("too many requests are waiting to be ordered")

// pool holds the transactions that wait for a block. It is CometBFT's mempool.
type pool struct {
	mempool.NopMempool
	check     func([]byte) error
	available chan struct{}

	mu      sync.Mutex
	entries []*entry // in order of arrival
	known   map[[32]byte]bool
	votes   map[string]int // time votes by signer
	bytes   int
	blocks  uint64 // counts the calls of Update
}

type entry struct {
	tx        []byte
	sum       [32]byte
	voter     string // empty unless tx is a time vote
	arrived   time.Time
	forwarded bool
}

func newPool(check func([]byte) error) *pool {
	return &pool{check: check, available: make(chan struct{}, 1), known: map[[32]byte]bool{}, votes: map[string]int{}}
}

func (p *pool) add(tx []byte, forwarded bool) error {
	e := &entry{sum: sha256.Sum256(tx), arrived: time.Now(), forwarded: forwarded}
	p.mu.Lock()
	known, blocks := p.known[e.sum], p.blocks
	p.mu.Unlock()
	if known {
		return nil
	}
	if err := p.check(tx); err != nil { // verifies a signature, so it runs outside the lock
		return err
	}
	e.tx = slices.Clone(tx)
	if server.IsVote(tx) {
		e.voter = string(server.Signer(tx))
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.known[e.sum] {
		return nil
	}
	if p.blocks != blocks { // a block may have executed it meanwhile
		if err := p.check(tx); err != nil {
			return err
		}
	}
	if e.voter != "" {
		if p.votes[e.voter] >= maxVotesPerSigner {
			return errPoolFull
		}
		p.votes[e.voter]++
	} else if p.bytes+len(tx) > maxPoolBytes || len(p.entries) >= maxPoolTxs {
		return errPoolFull
	}
	p.entries, p.known[e.sum] = append(p.entries, e), true
	p.bytes += len(tx)
	if len(p.entries) == 1 {
		p.signal()
	}
	return nil
}

func (p *pool) signal() {
	select {
	case p.available <- struct{}{}:
	default:
	}
}

// TxsAvailable starts a round.
func (p *pool) TxsAvailable() <-chan struct{} { return p.available }

// ReapMaxBytesMaxGas returns the contents of a proposal: the time votes, and
// then the oldest requests.
func (p *pool) ReapMaxBytesMaxGas(maxBytes, _ int64) types.Txs {
	p.mu.Lock()
	defer p.mu.Unlock()
	var txs types.Txs
	for _, votes := range []bool{true, false} {
		for _, e := range p.entries {
			if (e.voter != "") != votes {
				continue
			}
			if maxBytes -= int64(len(e.tx) + txOverhead); maxBytes < 0 {
				return txs
			}
			txs = append(txs, e.tx)
		}
	}
	return txs
}

// Update drops a block's transactions, and those that it made obsolete.
func (p *pool) Update(_ int64, txs types.Txs, _ []*abci.ExecTxResult, _ mempool.PreCheckFunc, _ mempool.PostCheckFunc) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.blocks++
	for _, tx := range txs {
		delete(p.known, sha256.Sum256(tx))
	}
	p.entries = slices.DeleteFunc(p.entries, func(e *entry) bool {
		if p.known[e.sum] && p.check(e.tx) == nil {
			return false
		}
		delete(p.known, e.sum)
		p.bytes -= len(e.tx)
		if e.voter != "" {
			p.votes[e.voter]--
		}
		return true
	})
	select {
	case <-p.available:
	default:
	}
	if len(p.entries) > 0 {
		p.signal()
	}
	return nil
}

// overdue returns, once, each transaction that has waited for longer than age.
func (p *pool) overdue(age time.Duration) [][]byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	var txs [][]byte
	size := 0
	for _, e := range p.entries {
		if size > maxForwardBytes || time.Since(e.arrived) < age {
			break
		}
		if !e.forwarded {
			e.forwarded = true
			txs, size = append(txs, e.tx), size+len(e.tx)
		}
	}
	return txs
}

// oldest returns the transaction that has waited longest, or nil.
func (p *pool) oldest() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.entries) == 0 {
		return nil
	}
	return p.entries[0].tx
}

package engine

import (
	"time"

	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/consensus/bft/internal/server"
)

const (
	minBudget   = 32 << 10
	firstBudget = 128 << 10
	// largeBlock is the size from which the time to send a block matters.
	largeBlock = 16 << 10
	// smallTx is the size up to which a request, such as a renewal, may overtake a backlog.
	smallTx = 1 << 10
	// lastLargeRound is the last round in which a request above the budget may hold up small ones.
	lastLargeRound = 2
	// slowestLink is the rate, in bytes a second, for which a repeated round allows.
	slowestLink = 125_000
)

// budget fits the size of proposals to the links, as TCP does with its window.
type budget struct {
	timeout time.Duration // as configured
	bytes   int           // of a proposal in round 0
	slow    bool          // the last large block took long
	round   int32
}

// committed adapts the budget to how long a block took.
func (b *budget) committed(size int, took time.Duration) {
	if size >= largeBlock {
		b.slow = b.round > 0 || took > 2*b.timeout
		switch {
		case took > 5*b.timeout:
			b.bytes = max(min(b.bytes, size)/2, minBudget)
		case !b.slow:
			b.bytes = min(max(b.bytes, 2*size), maxBlockBytes)
		}
	}
	b.round = 0
}

// limit is a quarter as much after each failed round.
func (b *budget) limit() int { return max(b.bytes>>(2*min(b.round, 8)), minBudget) }

// choose returns the contents of a proposal and their size: the time votes, small requests up to
// half the budget, and the oldest requests. The first of those is taken whatever its size.
func (b *budget) choose(entries []*entry, maxBytes int) (txs types.Txs, size int) {
	taken := make([]bool, len(entries))
	take := func(i, limit int) bool {
		if n := size + len(entries[i].tx) + txOverhead; n <= min(limit, maxBytes) {
			taken[i], size = true, n
		}
		return taken[i]
	}

	for i, e := range entries {
		if e.voter != "" && take(i, maxBytes) {
			txs = append(txs, e.tx)
		}
	}

	limit := maxBytes
	for i, e := range entries {
		if e.voter == "" && len(e.tx) <= smallTx && take(i, b.limit()/2) && b.round > lastLargeRound {
			limit = b.limit()
		}
	}

	for i := range entries {
		if !taken[i] {
			if !take(i, limit) {
				break
			}
			limit = b.limit()
		}
	}

	for i, e := range entries {
		if taken[i] && e.voter == "" {
			txs = append(txs, e.tx)
		}
	}

	return txs, size
}

// ReapMaxBytesMaxGas returns the contents of a proposal.
func (p *pool) ReapMaxBytesMaxGas(maxBytes, _ int64) types.Txs {
	p.mu.Lock()
	defer p.mu.Unlock()
	txs, _ := p.budget.choose(p.entries, int(maxBytes))
	return txs
}

// expect notes the next round, and returns how much longer to wait for its proposal because of its
// size. The proposer's pool is much like this one.
func (p *pool) expect(round int32) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.budget.round = round
	if round == 0 && !p.budget.slow {
		return 0
	}
	_, size := p.budget.choose(p.entries, maxBlockBytes)
	large := max(0, min(size, server.MaxTx)-largeBlock)
	return time.Duration(large) * time.Second / slowestLink * time.Duration(min(max(round, 1), 4))
}

// congested reports whether a large block, known or expected from the pool, is probably slow to arrive.
func (p *pool) congested(known bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return (known || p.bytes >= largeBlock) && (p.budget.slow || p.budget.round > 0)
}

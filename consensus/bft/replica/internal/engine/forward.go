package engine

import (
	"time"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
)

// forwardBytes limits the requests that one pass copies to a peer that can be woken instead.
const forwardBytes = 2 * smallTx

// forward attends to the requests that wait for long. Their client may have reached only this
// replica, and the others begin a round only when they know of work. More often they have the
// requests and the links are busy, so only a few small ones are copied. For the rest, the peers are
// asked to make blocks, until it is this replica's turn to propose.
func (e *Engine) forward() {
	tick := time.NewTicker(e.cfg.Timeout / 4)
	defer tick.Stop()
	for {
		select {
		case <-e.ctx.Done():
			return
		case <-tick.C:
		}
		height := e.height.Load()
		txs, late := e.pool.overdue(e.cfg.Timeout / 2)
		if !late {
			continue
		}
		for _, p := range e.currentPeers() {
			p.offer(txs)
			if p.extended() {
				p.link.Send(mesh.Frame{Kind: kindWake, Body: numbers(height)})
			}
		}
	}
}

func (p *peer) offer(txs [][]byte) {
	room := forwardBytes
	for _, tx := range txs {
		if len(tx) <= room || !p.extended() {
			room -= len(tx)
			p.link.Send(mesh.Frame{Kind: kindTx, Body: tx})
		}
	}
}

func (p *peer) noteWake(body []byte) error {
	if len(body) != 8 {
		return errMalformed
	}
	if height := number(body, 0); p.chain != nil && height == p.engine.height.Load() {
		p.engine.pool.wake(height)
	}
	return nil
}

// priority lets votes overtake proposals, and both overtake bulk data.
func priority(f mesh.Frame) mesh.Priority {
	switch {
	case f.Kind == dataChannel:
		return mesh.Normal
	case f.Kind == kindBlocks, f.Kind == kindChunk, f.Kind == kindTx && len(f.Body) > smallTx:
		return mesh.Bulk
	}
	return mesh.Urgent
}

package engine

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"

	cmtstate "github.com/cometbft/cometbft/proto/tendermint/state"
	sm "github.com/cometbft/cometbft/state"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
)

const (
	chunkBytes = 512 << 10
	maxOffers  = 8 // from one peer
)

// offer is a checkpoint that a peer says it has.
type offer struct {
	datadir.Checkpoint
	from *peer
}

// transfer replaces the replica's state by a later checkpoint, if f+1 replicas
// confirm one. An error means that the replica cannot go on.
func (f *follower) transfer(height int64) (done bool, err error) {
	offers := confirmed(f.collectOffers(), f.newestCharter().Faults())
	if len(offers) == 0 || offers[0].Height <= height {
		return false, nil
	}
	slices.SortFunc(offers, func(a, b offer) int { return f.byCost(a.from, b.from) })
	for _, o := range offers {
		state, err := f.download(o)
		if err == nil {
			return true, f.install(o.Checkpoint, state)
		}
		f.penalize(o.from, err)
	}
	return false, nil
}

// collectOffers asks the replicas of the charter at the same time.
func (f *follower) collectOffers() [][]offer {
	charter, peers := f.newestCharter(), f.currentPeers()
	f.lastRequest++
	offers := make([][]offer, len(peers))
	asked := map[string]bool{}
	var wg sync.WaitGroup
	for i, p := range peers {
		if _, ok := findReplica(charter, p.link.Key); !ok || asked[string(p.link.Key)] {
			continue
		}
		asked[string(p.link.Key)] = true
		wg.Go(func() {
			body, _ := p.ask(f.lastRequest, kindGetOffers, 0, 0) // no answer is no offer
			for len(offers[i]) < maxOffers {
				cp, rest, ok := datadir.CutCheckpoint(body)
				if !ok {
					return
				}
				offers[i], body = append(offers[i], offer{cp, p}), rest
			}
		})
	}
	wg.Wait()
	return offers
}

// confirmed returns the offers of the newest checkpoint on whose header and size
// more than faults peers agree. It takes one list for each peer.
func confirmed(byPeer [][]offer, faults int) []offer {
	type identity struct {
		height, size int64
		header       string
	}
	groups := map[identity][]offer{}
	var best []offer
	for _, offers := range byPeer {
		counted := map[identity]bool{}
		for _, o := range offers {
			if id := (identity{o.Height, o.Size, string(o.Header)}); !counted[id] {
				counted[id] = true
				groups[id] = append(groups[id], o)
				if len(groups[id]) > faults && (best == nil || o.Height >= best[0].Height) {
					best = groups[id]
				}
			}
		}
	}
	return best
}

func (f *follower) download(o offer) ([]byte, error) {
	header, _, err := decodeCheckpoint(o.Checkpoint, f.chainID)
	if err != nil {
		return nil, err
	}
	state := make([]byte, 0, o.Size)
	for missing := o.Size; missing > 0; missing = o.Size - int64(len(state)) {
		chunk, err := f.ask(o.from, kindGetChunk, o.Height, int64(len(state)))
		if err != nil {
			return nil, err
		}
		if int64(len(chunk)) != min(missing, chunkBytes) {
			return nil, fmt.Errorf("checkpoint %d: a piece has the wrong size", o.Height)
		}
		state = append(state, chunk...)
	}
	if sha256.Sum256(state) != [32]byte(header.AppHash) {
		f.log.Warn("a replica sent a false checkpoint", "peer", o.from.link.Name, "height", o.Height)
		return nil, fmt.Errorf("checkpoint %d: hash mismatch", o.Height)
	}
	return state, nil
}

// install stores the checkpoint and opens the chain again, which begins at the
// newest checkpoint. A crash at any point leaves the old state or the new one.
func (f *follower) install(cp datadir.Checkpoint, state []byte) error {
	old := f.swap(nil)
	if old != nil {
		if err := old.close(); err != nil {
			return err
		}
	}
	if cp.Height > f.height.Load() { // gossip may have overtaken it
		if err := f.saveCheckpoint(cp, state); err != nil {
			return fmt.Errorf("store checkpoint %d: %w", cp.Height, err)
		}
	}
	c, err := openChain(f.ctx, f.Engine)
	if err != nil || c == nil {
		return errors.Join(fmt.Errorf("cannot open checkpoint %d", cp.Height), err)
	}
	f.adopt(f.server.Charter())
	f.transfers.Add(1)
	f.log.Info("restored a checkpoint from the other replicas", "height", cp.Height, "bytes", cp.Size)
	if err := f.run(c); err != nil {
		return err
	}
	if old == nil {
		f.server.Serve(f.cfg.Listener, f.Engine)
	}
	return nil
}

// decodeCheckpoint checks that a checkpoint's commit decides its header's block.
func decodeCheckpoint(cp datadir.Checkpoint, chainID string) (sm.State, *types.Commit, error) {
	var pb cmtstate.State
	if err := pb.Unmarshal(cp.Header); err != nil {
		return sm.State{}, nil, err
	}
	state, err := sm.FromProto(&pb)
	if err != nil {
		return sm.State{}, nil, err
	}
	if state.ChainID != chainID || state.LastBlockHeight != cp.Height || len(state.AppHash) != sha256.Size {
		return sm.State{}, nil, errors.New("the header is of another cluster or height")
	}
	commit, err := decodeCommit(cp.Commit, chainID, cp.Height, state.LastValidators)
	if err == nil && !commit.BlockID.Equals(state.LastBlockID) {
		err = errors.New("the commit is for another block")
	}
	return *state, commit, err
}

// readChunk keeps the file open, so that a slow transfer outlasts its removal.
func (p *peer) readChunk(height, offset int64) []byte {
	if p.sending == nil || p.sending.Height != height {
		p.closeState()
		p.sending, _ = p.engine.dir.OpenState(height)
		if p.sending == nil {
			return nil
		}
	}
	chunk := make([]byte, chunkBytes)
	n, err := p.sending.ReadAt(chunk, offset)
	if err != nil {
		p.closeState()
	}
	return chunk[:n]
}

func (p *peer) closeState() {
	if p.sending != nil {
		_ = p.sending.Close() // it was only read
		p.sending = nil
	}
}

package engine

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	cmted "github.com/cometbft/cometbft/crypto/ed25519"
	"github.com/cometbft/cometbft/p2p"
	cmtcons "github.com/cometbft/cometbft/proto/tendermint/consensus"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
)

// The kinds of frames besides CometBFT's. Numbers take eight bytes, big-endian.
// A request is three numbers: its ID and two arguments. Its answer has the next
// kind and begins with the ID.
const (
	kindStatus    = 1  // last height, first stored height, charter version, charter hash
	kindTx        = 2  // a transaction
	kindProof     = 3  // two conflicting votes
	kindYourVote  = 4  // a recent vote of the receiver
	kindHello     = 5  // the hash of the first charter, or zeros if the sender joined later
	kindBuild     = 6  // see build
	kindWake      = 7  // the height after which the sender needs a block
	kindGetBlocks = 10 // first height
	kindBlocks    = 11 // pairs of commit and block, each after its length
	kindGetOffers = 12
	kindOffers    = 13 // checkpoint preambles
	kindGetChunk  = 14 // checkpoint height, offset
	kindChunk     = 15 // a piece of the state
)

const (
	statusEvery    = 500 * time.Millisecond
	requestTimeout = 5 * time.Second
	// recentVotes is how many blocks are searched for a peer's last vote.
	recentVotes = 100
)

var errMalformed = errors.New("malformed frame")

// peer is the conversation on one link.
type peer struct {
	engine *Engine
	link   *mesh.Link
	chain  *chain // nil if the replica had none when the link came up
	gossip *gossipPeer

	// After the hello, either admitted or differs is set.
	admitted, differs atomic.Bool
	agrees            atomic.Bool // it has the same first charter

	// What the peer claims.
	height, base atomic.Int64
	build        atomic.Pointer[build] // nil if it has only the first rules
	greeted      atomic.Bool

	request atomic.Uint64 // the ID whose answer is awaited
	answers chan []byte

	// sending belongs to the goroutine that reads.
	sending *datadir.State
}

// serve runs a link. A frame that is malformed, or that makes CometBFT panic, ends only the link.
func (e *Engine) serve(link *mesh.Link) error {
	p := &peer{engine: e, link: link, answers: make(chan []byte, 1)}
	e.mu.Lock()
	e.peers[p] = struct{}{}
	p.chain = e.chain
	if p.chain != nil {
		p.chain.users.Add(1)
		defer p.chain.users.Done()
	}
	e.mu.Unlock()
	defer func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		delete(e.peers, p)
	}()
	return catch(p.run)
}

func (p *peer) run() (err error) {
	if err := p.hello(); err != nil {
		return err
	}
	if err := p.checkRules(); err != nil {
		return err
	}

	if p.chain != nil {
		p.remind()
		if p.gossip, err = p.chain.join(p.link); err != nil {
			return err
		}
		defer p.chain.leave(p.gossip)
	}

	for _, proof := range p.engine.proofs.list() {
		p.link.Send(mesh.Frame{Kind: kindProof, Body: proof.Votes})
	}

	var wg sync.WaitGroup
	wg.Go(p.report)
	defer wg.Wait()
	defer p.link.Close()
	defer p.closeState()

	for {
		f, err := p.link.Read()
		if err != nil {
			return err
		}
		if err := p.receive(f); err != nil {
			return fmt.Errorf("frame of kind %d: %w", f.Kind, err)
		}
	}
}

// report sends this replica's status until the link ends.
func (p *peer) report() {
	e := p.engine
	tick := time.NewTicker(statusEvery)
	defer tick.Stop()
	var version uint64
	var hash [32]byte

	// A peer that has just started joins a round only when it has a request.
	if tx := e.pool.oldest(); tx != nil {
		p.offer([][]byte{tx})
	}

	for {
		if p.extended() {
			p.link.Send(e.buildFrame())
		} else if p.checkRules() != nil {
			p.link.Close()
		}

		var height, base int64
		if p.chain != nil {
			height, base = e.height.Load(), p.chain.base()
			p.chain.announce(p.gossip)
		}
		if charter := e.currentCharter(); charter.Version != version {
			version, hash = charter.Version, charter.Hash()
		}
		p.link.Send(mesh.Frame{Kind: kindStatus, Body: append(numbers(height, base, int64(version)), hash[:]...)})

		select {
		case <-p.link.Done():
			return
		case <-tick.C:
		}
	}
}

func (p *peer) receive(f mesh.Frame) error {
	switch f.Kind {
	case stateChannel, dataChannel, voteChannel, voteBitsChannel:
		return p.deliver(f)
	case kindStatus:
		return p.noteStatus(f.Body)
	case kindBuild:
		return p.noteBuild(f.Body)
	case kindWake:
		return p.noteWake(f.Body)
	case kindTx:
		if p.chain != nil {
			_ = p.engine.pool.add(f.Body, false) // usually it has been executed meanwhile
		}
	case kindProof:
		p.engine.proofs.add(f.Body)
	case kindYourVote:
		return p.engine.checkRecord(f.Body)
	case kindGetBlocks, kindGetOffers, kindGetChunk:
		return p.answer(f)
	case kindBlocks, kindOffers, kindChunk:
		if len(f.Body) < 8 {
			return errMalformed
		}
		// Only the first answer to the open request is passed on. A late or unsolicited one is dropped.
		if id := uint64(number(f.Body, 0)); id != 0 && p.request.CompareAndSwap(id, 0) {
			select {
			case p.answers <- f.Body:
			default:
			}
		}
	default: // of a newer build
	}

	return nil
}

func (p *peer) deliver(f mesh.Frame) error {
	if p.chain == nil {
		return nil
	}
	if len(f.Body) > maxConsensusFrame {
		return errMalformed
	}
	var wrapped cmtcons.Message
	if err := wrapped.Unmarshal(f.Body); err != nil {
		return err
	}
	m, err := wrapped.Unwrap()
	if err != nil {
		return err
	}
	if pass, err := p.screen(&wrapped); !pass {
		return err
	}
	if step, ok := m.(*cmtcons.NewRoundStep); ok && step.Height > p.height.Load() {
		p.height.Store(step.Height - 1)
	}
	p.chain.reactor.Receive(p2p.Envelope{ChannelID: f.Kind, Src: p.gossip, Message: m})
	return nil
}

func (p *peer) noteStatus(body []byte) error {
	if len(body) != 3*8+32 {
		return errMalformed
	}
	p.height.Store(number(body, 0))
	p.base.Store(number(body, 1))
	if p.greeted.Swap(true) {
		return nil
	}
	if charter := p.engine.currentCharter(); uint64(number(body, 2)) == charter.Version && charter.Hash() != [32]byte(body[24:]) {
		p.engine.log.Warn("a replica has a different charter with the same version", "peer", p.link.Name, "charter_version", charter.Version)
	}
	return nil
}

// ask sends a request and waits for its answer. Only one goroutine asks.
func (p *peer) ask(id uint64, kind byte, a, b int64) ([]byte, error) {
	p.request.Store(id)
	p.link.Send(mesh.Frame{Kind: kind, Body: numbers(int64(id), a, b)})
	timeout := time.After(requestTimeout)
	for extended := false; ; {
		select {
		case body := <-p.answers:
			if uint64(number(body, 0)) == id {
				return body[8:], nil
			}
		case <-timeout:
			if extended || !p.link.Receiving(kind+1) {
				return nil, errors.New("no answer in time")
			}
			extended, timeout = true, time.After(mesh.Silence-requestTimeout) // a large answer on a slow link
		case <-p.link.Done():
			return nil, errors.New("the link ended")
		case <-p.engine.ctx.Done():
			return nil, errClosed
		}
	}
}

// answer sends an empty answer if it does not have what is asked for.
func (p *peer) answer(f mesh.Frame) error {
	if len(f.Body) != 3*8 {
		return errMalformed
	}
	body := bytes.Clone(f.Body[:8])
	switch {
	case f.Kind == kindGetOffers:
		for _, cp := range p.engine.dir.Checkpoints() {
			body = cp.Append(body)
		}
	case f.Kind == kindGetChunk:
		body = append(body, p.readChunk(number(f.Body, 1), number(f.Body, 2))...)
	case p.chain != nil:
		body = p.chain.appendBlocks(body, number(f.Body, 1))
	}
	p.link.Send(mesh.Frame{Kind: f.Kind + 1, Body: body})
	return nil
}

// remind shows the peer its last vote, from which it can tell whether it has lost its signing record.
func (p *peer) remind() {
	if vote := p.chain.lastVote(cmted.PubKey(p.link.Key).Address()); vote != nil {
		if body, err := vote.ToProto().Marshal(); err == nil {
			p.link.Send(mesh.Frame{Kind: kindYourVote, Body: body})
		}
	}
}

// lastVote returns a validator's last vote at the undecided height or in a recent commit, or nil.
func (c *chain) lastVote(address types.Address) *types.Vote {
	round := c.consensus.GetRoundState()
	index, _ := round.Validators.GetByAddress(address)
	for r := round.Round + 1; r >= 0 && index >= 0; r-- {
		if vote := cmp.Or(round.Votes.Precommits(r).GetByIndex(index), round.Votes.Prevotes(r).GetByIndex(index)); vote != nil {
			return vote
		}
	}
	last := c.blocks.Height()
	for height := last; height > max(0, last-recentVotes); height-- {
		commit := c.blocks.LoadSeenCommit(height)
		if commit == nil {
			break
		}
		for i, sig := range commit.Signatures {
			if bytes.Equal(sig.ValidatorAddress, address) {
				return commit.GetVote(int32(i))
			}
		}
	}
	return nil
}

// checkRecord stops the replica if its key has signed a vote that is later than
// its signing record. No liar can forge that.
func (e *Engine) checkRecord(body []byte) error {
	var pb cmtproto.Vote
	if err := pb.Unmarshal(body); err != nil {
		return err
	}
	vote, err := decodeVote(&pb)
	if err != nil {
		return err
	}
	if err := vote.Verify(e.chainID, cmted.PubKey(e.key)); err != nil {
		return err
	}
	if compareRecords(datadir.Record{Height: vote.Height, Round: vote.Round, Step: voteStep(vote.Type)}, e.dir.Record()) > 0 {
		err = e.dir.MarkLost()
		e.fail(err)
	}
	return err
}

func numbers(values ...int64) []byte {
	var b []byte
	for _, v := range values {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	return b
}

func number(b []byte, i int) int64 { return int64(binary.BigEndian.Uint64(b[8*i:])) }

package engine

import (
	"bytes"
	"encoding/hex"
	"net"
	"sync"
	"time"

	"github.com/cometbft/cometbft/consensus"
	cstypes "github.com/cometbft/cometbft/consensus/types"
	"github.com/cometbft/cometbft/libs/service"
	"github.com/cometbft/cometbft/p2p"
	"github.com/cometbft/cometbft/p2p/conn"
	cmtcons "github.com/cometbft/cometbft/proto/tendermint/consensus"
	"github.com/cometbft/cometbft/types"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
)

// CometBFT's channels are kinds of frames.
const (
	stateChannel    = consensus.StateChannel
	dataChannel     = consensus.DataChannel
	voteChannel     = consensus.VoteChannel
	voteBitsChannel = consensus.VoteSetBitsChannel

	maxConsensusFrame = 128 << 10 // twice a block part
	relayPoll         = 10 * time.Millisecond
	pushedParts       = 2 // of a proposal; the gossip sends the rest as the link takes them
)

type wrapper = p2p.Wrapper

func consensusFrame(channel byte, m wrapper) (mesh.Frame, bool) {
	body, err := m.Wrap().(*cmtcons.Message).Marshal()
	return mesh.Frame{Kind: channel, Body: body}, err == nil
}

// gossipPeer presents a link to CometBFT's consensus reactor.
type gossipPeer struct {
	service.BaseService
	link   *mesh.Link
	id     p2p.ID
	values sync.Map
	chain  *chain

	// The large block that waits to be relayed. It belongs to the goroutine that gossips parts.
	relayHeight int64
	relayRound  int32
	relayAt     time.Time
}

// join starts CometBFT's gossip on a link.
func (c *chain) join(link *mesh.Link) (*gossipPeer, error) {
	p := &gossipPeer{chain: c, link: link, id: p2p.ID(hex.EncodeToString(link.Key))}
	p.BaseService = *service.NewBaseService(nil, "peer", p)
	c.reactor.InitPeer(p)
	if err := p.Start(); err != nil {
		return nil, err
	}
	p2p.AddPeerToSwitchPeerSet(c.switcher, p)
	c.reactor.AddPeer(p)
	return p, nil
}

func (c *chain) leave(p *gossipPeer) {
	if p.IsRunning() {
		c.switcher.StopPeerGracefully(p)
	}
}

// announce repeats this replica's step. The reactor tells a new peer a cached
// step, which can be outdated, and an idle chain takes no further one.
func (c *chain) announce(p *gossipPeer) {
	round := c.consensus.GetRoundState()
	p.Send(p2p.Envelope{ChannelID: stateChannel, Message: &cmtcons.NewRoundStep{
		Height: round.Height, Round: round.Round, Step: uint32(round.Step), LastCommitRound: round.LastCommit.GetRound(),
	}})
}

// push sends a proposal ahead of the gossip, and tells the gossip, which would send it again. That
// works only if the peer is known to be in the round. Otherwise a large block is left to the gossip.
func (p *gossipPeer) push(round *cstypes.RoundState) {
	state, parts := p.Get(types.PeerStateKey).(*consensus.PeerState), round.ProposalBlockParts
	known := state.GetRoundState()
	inRound := known.Height == round.Height && known.Round == round.Round
	if (inRound && known.Proposal) || (!inRound && parts.Total() > 1) {
		return
	}
	p.TrySend(p2p.Envelope{ChannelID: dataChannel, Message: &cmtcons.Proposal{Proposal: *round.Proposal.ToProto()}})
	// The gossip has more to say about a block from an earlier round.
	if inRound = inRound && round.Proposal.POLRound < 0; inRound {
		state.SetHasProposal(round.Proposal)
	}
	for i := range min(int(parts.Total()), pushedParts) {
		if part, err := parts.GetPart(i).ToProto(); err == nil {
			if inRound {
				state.SetHasProposalBlockPart(round.Height, round.Round, i)
			}
			p.TrySend(p2p.Envelope{ChannelID: dataChannel, Message: &cmtcons.BlockPart{Height: round.Height, Round: round.Round, Part: *part}})
		}
	}
}

// Send holds the gossip back after a block part until the link has taken it. So the parts of a
// round that has failed meanwhile are never queued.
func (p *gossipPeer) Send(e p2p.Envelope) bool {
	part, ok := e.Message.(*cmtcons.BlockPart)
	if !ok {
		return p.TrySend(e)
	}
	if p.tooEarly(part) {
		time.Sleep(relayPoll) // the gossip tries again at once
		return false
	}
	defer p.link.AwaitNormal()
	return p.TrySend(e)
}

// tooEarly delays the relay of another proposer's large block on slow links. The peer is most likely
// receiving it already, and a copy on every link would hold up the votes.
func (p *gossipPeer) tooEarly(m *cmtcons.BlockPart) bool {
	if (m.Part.Proof.Total == 1 && len(m.Part.Bytes) < largeBlock) || !p.chain.engine.pool.congested(true) {
		return false
	}
	if m.Height != p.relayHeight || m.Round != p.relayRound {
		p.relayHeight, p.relayRound, p.relayAt = m.Height, m.Round, time.Now()
		e, round := p.chain.engine, p.chain.consensus.GetRoundState()
		if round.Height != m.Height || !bytes.Equal(round.Validators.Proposer.PubKey.Bytes(), e.key) {
			p.relayAt = p.relayAt.Add(e.relayGrace())
		}
	}
	return time.Now().Before(p.relayAt)
}

// relayGrace is how long a large block may lag before a second copy is sent or fetched.
func (e *Engine) relayGrace() time.Duration { return 2 * e.cfg.Timeout }

func (p *gossipPeer) TrySend(e p2p.Envelope) bool {
	m, ok := e.Message.(wrapper)
	if !ok {
		return false
	}
	f, ok := consensusFrame(e.ChannelID, m)
	switch {
	case !ok:
	case e.ChannelID == stateChannel:
		p.link.SendLazily(f)
	default:
		p.link.Send(f)
	}
	return ok
}

func (p *gossipPeer) Get(key string) any {
	value, _ := p.values.Load(key)
	return value
}

func (p *gossipPeer) CloseConn() error {
	p.link.Close()
	return nil
}

func (p *gossipPeer) Set(key string, value any) { p.values.Store(key, value) }
func (p *gossipPeer) ID() p2p.ID                { return p.id }

// The reactor has no use for the rest of p2p.Peer.

func (*gossipPeer) FlushStop()                    {}
func (*gossipPeer) RemoteIP() net.IP              { return nil }
func (*gossipPeer) RemoteAddr() net.Addr          { return &net.TCPAddr{} }
func (*gossipPeer) SocketAddr() *p2p.NetAddress   { return &p2p.NetAddress{} }
func (*gossipPeer) IsOutbound() bool              { return false }
func (*gossipPeer) IsPersistent() bool            { return false }
func (*gossipPeer) NodeInfo() p2p.NodeInfo        { return p2p.DefaultNodeInfo{} }
func (*gossipPeer) Status() conn.ConnectionStatus { return conn.ConnectionStatus{} }
func (*gossipPeer) SetRemovalFailed()             {}
func (*gossipPeer) GetRemovalFailed() bool        { return false }

package engine

import (
	"bytes"
	"crypto/ed25519"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	cstypes "github.com/cometbft/cometbft/consensus/types"
	cmted "github.com/cometbft/cometbft/crypto/ed25519"
	cmtcons "github.com/cometbft/cometbft/proto/tendermint/consensus"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var (
	hostileSeed  = flag.Uint64("hostile.seed", 1, "seeds the choices of TestAHostileProposerStopsNoReplica")
	hostileTurns = flag.Int64("hostile.turns", 12, "how many proposals that test mutates for each size of cluster")
)

// forger mutates messages and signs them again with a replica's key.
type forger struct {
	chainID string
	key     ed25519.PrivateKey
}

// block returns the parts and the header hash of a mutated block. With reseal,
// the forger's signature in the commit and the header's hashes match the body.
func (f forger) block(original []byte, reseal bool, pick func([]mutation) mutation) (*types.PartSet, []byte) {
	var pb cmtproto.Block
	must(0, pb.Unmarshal(original))
	var raw []byte
	pick(blockMutations(&pb, &raw)).apply()
	if reseal {
		_ = catch(func() error { f.reseal(&pb); return nil }) // some values cannot be signed
	}
	if raw == nil {
		raw = must(pb.Marshal())
	}
	hash := make([]byte, 32)
	if header, err := types.HeaderFromProto(&pb.Header); err == nil {
		copy(hash, header.Hash())
	}
	return types.NewPartSetFromData(raw, types.BlockPartSizeBytes), hash
}

func (f forger) reseal(pb *cmtproto.Block) {
	pb.Header.DataHash = types.ToTxs(pb.Data.Txs).Hash()
	commit := must(types.CommitFromProto(pb.LastCommit))
	for i, sig := range commit.Signatures {
		if bytes.Equal(sig.ValidatorAddress, cmted.PubKey(f.key[32:]).Address()) {
			commit.Signatures[i].Signature = ed25519.Sign(f.key, commit.VoteSignBytes(f.chainID, int32(i)))
		}
	}
	pb.LastCommit, pb.Header.LastCommitHash = commit.ToProto(), commit.Hash()
}

func (f forger) sign(m *cmtcons.Message) {
	_ = catch(func() error { // some values cannot be signed
		if v := m.GetVote().GetVote(); v != nil && len(v.Signature) == ed25519.SignatureSize {
			v.Signature = ed25519.Sign(f.key, types.VoteSignBytes(f.chainID, v))
		}
		if p := m.GetProposal(); p != nil && len(p.Proposal.Signature) == ed25519.SignatureSize {
			p.Proposal.Signature = ed25519.Sign(f.key, types.ProposalSignBytes(f.chainID, &p.Proposal))
		}
		return nil
	})
}

// frames returns a signed proposal and its parts.
func (f forger) frames(p cmtproto.Proposal, parts *types.PartSet, hash []byte) []mesh.Frame {
	p.BlockID = (&types.BlockID{Hash: hash, PartSetHeader: parts.Header()}).ToProto()
	p.Signature = ed25519.Sign(f.key, types.ProposalSignBytes(f.chainID, &p))
	frame, _ := consensusFrame(dataChannel, &cmtcons.Proposal{Proposal: p})
	frames := []mesh.Frame{frame}
	for _, part := range allParts(parts) {
		frame, _ = consensusFrame(dataChannel, &cmtcons.BlockPart{Height: p.Height, Round: p.Round, Part: *must(part.ToProto())})
		frames = append(frames, frame)
	}
	return frames
}

// firstMutations come before the random ones, so that a short run has one of each kind.
var firstMutations = []string{".Header.Time=max", ".Header.Time=future", "unknown field", "padding", ".LastCommit.Round=next", "block evidence"}

// hostile rewrites what a faulty replica sends. Each of its proposals reaches
// some replicas mutated and some late.
type hostile struct {
	forger
	cluster *cluster
	honest  []string
	turns   *atomic.Int64 // of all hostile replicas
	noise   atomic.Bool   // also mutate the other messages, which often ends the link
	mutated atomic.Int64

	mu       sync.Mutex
	random   *rand.Rand
	proposal cmtproto.Proposal
	parts    *types.PartSet
	planned  map[string][]plannedFrame
}

type plannedFrame struct {
	mesh.Frame
	due time.Time
}

func (h *hostile) rewrite(to string, f mesh.Frame) (frames []mesh.Frame) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f.Kind == kindYourVote {
		return nil
	}
	if !slices.Contains(h.honest, to) || !h.withhold(f) {
		frames = append(frames, f)
	}
	for len(h.planned[to]) > 0 && !time.Now().Before(h.planned[to][0].due) {
		frames, h.planned[to] = append(frames, h.planned[to][0].Frame), h.planned[to][1:]
	}
	for _, f := range frames {
		oneIn := 3
		if f.Kind == stateChannel { // most frames
			oneIn = 30
		}
		if m := consensusMessage(f); m != nil && h.noise.Load() && h.random.IntN(oneIn) == 0 {
			all := mutations("", reflect.ValueOf(m).Elem())
			all[h.random.IntN(len(all))].apply()
			h.sign(m)
			h.mutated.Add(1)
			frames = append([]mesh.Frame{{Kind: f.Kind, Body: must(m.Marshal())}}, frames...)
		}
	}
	return frames
}

func consensusMessage(f mesh.Frame) *cmtcons.Message {
	var m cmtcons.Message
	if f.Kind < stateChannel || f.Kind > voteBitsChannel || m.Unmarshal(f.Body) != nil {
		return nil
	}
	return &m
}

// withhold collects the replica's own proposal, and plans what is sent in its place.
func (h *hostile) withhold(f mesh.Frame) bool {
	m := consensusMessage(f)
	if p := m.GetProposal(); p != nil && ed25519.Verify(ed25519.PublicKey(h.key[32:]), types.ProposalSignBytes(h.chainID, &p.Proposal), p.Proposal.Signature) {
		if p.Proposal.Timestamp.After(h.proposal.Timestamp) {
			h.proposal, h.parts = p.Proposal, types.NewPartSetFromHeader(loadID(storeID(p.Proposal.BlockID)).PartSetHeader)
		}
		return true
	}
	part := m.GetBlockPart()
	if part == nil || part.Height != h.proposal.Height {
		return false
	}
	if added, _ := h.parts.AddPart(must(types.PartFromProto(&part.Part))); added && h.parts.IsComplete() {
		h.plan()
	}
	return true
}

func (h *hostile) plan() {
	turn := int(h.turns.Add(1)) - 1
	random, first := rand.New(rand.NewPCG(*hostileSeed, uint64(turn))), turn < len(firstMutations)
	parts, hash := h.block(blockBytes(h.parts), !first && random.IntN(2) == 0, func(all []mutation) mutation {
		m := all[random.IntN(len(all))]
		if first {
			m = all[slices.IndexFunc(all, func(m mutation) bool { return m.name == firstMutations[turn] })]
		}
		_, _ = fmt.Fprintf(&h.cluster.log, "seed %d, turn %d, height %d: %s\n", *hostileSeed, turn, h.proposal.Height, m.name)
		return m
	})
	victims := 1 // the others still decide the true block
	if !first && random.IntN(2) == 0 {
		victims = random.IntN(len(h.honest) + 1)
	}
	for rank, i := range random.Perm(len(h.honest)) {
		frames := h.frames(h.proposal, h.parts, h.proposal.BlockID.Hash)
		if rank < victims {
			frames = h.frames(h.proposal, parts, hash)
		}
		due := time.Now()
		for _, f := range frames {
			h.planned[h.honest[i]] = append(h.planned[h.honest[i]], plannedFrame{f, due})
			if !first && random.IntN(4) == 0 {
				due = due.Add(time.Duration(random.Int64N(int64(3 * DefaultTimeout))))
			}
		}
	}
}

func TestAHostileProposerStopsNoReplica(t *testing.T) {
	testsize.Large(t)
	eachSize(t, 25, func(t *testing.T, c *cluster, faulty, honest []*host) {
		w := c.work()
		for _, h := range honest {
			address := cmted.PubKey(h.Key).Address()
			h.tamper(func(to string, f mesh.Frame) []mesh.Frame {
				if v := consensusMessage(f).GetVote().GetVote(); v != nil && bytes.Equal(v.ValidatorAddress, address) {
					assert.WithinDuration(t, time.Now(), v.Timestamp, 24*time.Hour, "a vote of %s", h.Name)
				}
				if f.Kind == kindYourVote && slices.Contains(names(faulty), to) {
					return nil // its own forged vote would stop it
				}
				return []mesh.Frame{f}
			})
		}
		var turns atomic.Int64
		var liars []*hostile
		for i, h := range faulty {
			liars = append(liars, &hostile{
				forger: forger{h.chainID, h.private}, cluster: c, honest: names(honest), turns: &turns,
				random: rand.New(rand.NewPCG(*hostileSeed, uint64(i))), planned: map[string][]plannedFrame{},
			})
			h.tamper(liars[i].rewrite)
		}
		proceed := func(despite string) {
			w.proceed(despite)
			for _, h := range honest {
				require.NoError(t, h.Err(), h.Name)
			}
		}
		for turns.Load() < *hostileTurns {
			proceed("mutated blocks")
		}
		for _, liar := range liars {
			liar.noise.Store(true)
		}
		for liars[0].mutated.Load() < 3**hostileTurns {
			proceed("mutated proposals, parts, votes and gossip")
		}

		// Now every honest replica is needed, and one replays what it was sent.
		for _, h := range append(slices.Clone(faulty), honest[0]) {
			h.halt()
		}
		honest[0].start()
		proceed("a restart")
		w.finish()
		assert.NotZero(t, c.log.Count("refusing a malformed block"))
		for _, proof := range honest[1].Status().Liars {
			assert.Contains(t, names(faulty), proof.Name)
		}
	})
}

func TestOneHeaderAdmitsOneBlock(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	c := newCluster(t, 4, 0)
	c.grow(c.dial("alice"), 3)
	h := c.hosts[0]
	c.level(h)
	chain := h.currentChain()
	validators := chain.consensus.GetRoundState().Validators
	for _, height := range []int64{1, 3} {
		block := chain.blocks.LoadBlock(height)
		original := must(block.MakePartSet(types.BlockPartSizeBytes))
		require.NoError(t, checkBlock(original, h.chainID, height, validators))
		for i, m := range blockMutations(must(block.ToProto()), nil) {
			parts, hash := forger{}.block(blockBytes(original), false, func(all []mutation) mutation { return all[i] })
			if block.HashesTo(hash) && !parts.HasHeader(original.Header()) {
				assert.Error(t, checkBlock(parts, h.chainID, height, validators), "block %d: %s", height, m.name)
			}
		}
	}

	done := make(chan struct{})
	chain.withRound(func(round *cstypes.RoundState) {
		defer close(done)
		defer func(was int32) { round.Round = was }(round.Round)
		round.Round = 0
		assert.True(t, chain.timely(time.Now().Add(blockTimeTolerance/2)))
		assert.False(t, chain.timely(time.Now().Add(time.Hour)))
		round.Round = 4
		assert.True(t, chain.timely(time.Now().Add(time.Hour)), "wrong clocks stop the cluster")
	})
	<-done
}

func TestAPeerCannotDisplaceAnothersBlock(t *testing.T) {
	var arriving arrivingBlocks
	parts := types.NewPartSetFromData(make([]byte, types.BlockPartSizeBytes+1), types.BlockPartSizeBytes)
	send := func(peer string, index int) []*types.Part {
		return must(arriving.find(peer, 1, parts.Header()).add(parts.GetPart(index), (*types.PartSet).IsComplete))
	}
	assert.Empty(t, send("a", 0))
	for i := range byte(100) {
		arriving.find("liar", 1, types.PartSetHeader{Total: 2, Hash: []byte{i}})
	}
	assert.Len(t, arriving.byPeer["liar"], blocksPerPeer)
	assert.Len(t, send("b", 1), 2)
}

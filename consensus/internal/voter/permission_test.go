package voter_test

import (
	"context"
	"encoding/binary"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// withRestrictedNode runs three voters, n3, which may do nothing and checks nothing, and n4, which
// may do everything and has no seat.
func withRestrictedNode(t *testing.T, test func(ctx context.Context, c *enginetest.Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 5, func(i int, cfg *config.Config) {
			cfg.Expect, cfg.NonVoter = 3, i >= 3
			if i != 3 {
				cfg.Access = access.New(func(q access.Question) error {
					if q.Node == "n3" {
						return errors.New("restricted")
					}
					return nil
				}, transport.Identity{Name: cfg.Name}, slog.New(slog.DiscardHandler))
			}
		})
		defer c.Stop()
		ctx, cancel := enginetest.Within(time.Minute)
		defer cancel()
		for _, n := range c.Nodes {
			require.NoError(t, n.Engine.Ready(ctx))
		}
		test(ctx, c)
	})
}

func refusedVotes(n *enginetest.Node) uint64 {
	return n.Config.Access.Refusals()[slices.Index(access.Actions[:], permit.Vote)]
}

func TestARestrictedNodeCannotSpeakRaftOrRelay(t *testing.T) {
	withRestrictedNode(t, func(ctx context.Context, c *enginetest.Cluster) {
		leader, restricted, seatless, follower := c.Leader(), c.Nodes[3], c.Nodes[4], c.Follower()
		hash := leader.Founder().Genesis().Hash()
		hello := protocol.AppendHello(nil, hash)
		unknownID := binary.AppendUvarint(slices.Clone(hello), 12345)
		relayed := append(protocol.AppendCaller(nil, "n0", nil), hello...)
		for what, try := range map[string]struct {
			from    *enginetest.Node
			class   transport.Class
			aside   bool
			typ     byte
			payload []byte
		}{
			"control":              {restricted, transport.ClassRaftCtl, false, 1, unknownID},
			"log":                  {restricted, transport.ClassRaftLog, false, 1, unknownID},
			"snapshot":             {restricted, transport.ClassBulk, false, protocol.FrameOffer, unknownID},
			"relay":                {restricted, transport.ClassCommand, true, protocol.FrameRelayed, relayed},
			"relay, not aside":     {restricted, transport.ClassCommand, false, protocol.FrameRelayed, relayed},
			"relay without a seat": {seatless, transport.ClassCommand, true, protocol.FrameRelayed, relayed},
			"anonymous relay":      {follower, transport.ClassCommand, true, protocol.FrameHello, hello},
			"malformed identity":   {follower, transport.ClassCommand, true, protocol.FrameRelayed, append(protocol.AppendCaller(nil, "n0", []byte{1}), hello...)},
		} {
			before, open := refusedVotes(leader), try.from.Config.Transport.Open
			if try.aside {
				open = try.from.Config.Transport.OpenAside
			}
			st, err := open(ctx, leader.Config.Name, try.class)
			require.NoError(c.T, err, what)
			_ = st.WriteFrames(wire.AppendFrame(nil, try.typ, try.payload)) // it may be reset already
			require.NoError(c.T, st.SetDeadline(time.Now().Add(time.Second)))
			typ, _, err := st.ReadFrame()
			assert.True(c.T, err != nil || try.class == transport.ClassBulk && typ == protocol.FrameDenied, what)
			assert.Equal(c.T, before+1, refusedVotes(leader), what)
			st.Cancel()
		}
		for _, method := range []string{"founding/prepare", "founding/accept", "founding/decided", voter.MethodInvite, voter.MethodChange, voter.MethodFinalize} {
			_, err := restricted.Config.Transport.Call(ctx, leader.Config.Name, method, nil)
			assert.NotNil(c.T, access.Remote(err), "%s: %v", method, err)
		}
		for _, method := range []string{"steal", "done", "wait", "recall", "feed", "row", "borrow", "renew", "repay", "spare"} {
			leader.Config.Transport.Answer("workqueue/"+method, func(context.Context, transport.Peer, []byte) ([]byte, error) { return nil, nil })
			_, err := restricted.Config.Transport.Call(ctx, leader.Config.Name, "workqueue/"+method, []byte("\x01q"))
			assert.ErrorContains(c.T, err, `on queue "q"`, method)
		}
		leader.Config.Transport.Answer("test/unlisted", func(context.Context, transport.Peer, []byte) ([]byte, error) { return nil, nil })
		_, err := restricted.Config.Transport.Call(ctx, leader.Config.Name, "test/unlisted", nil)
		assert.NotNil(c.T, access.Remote(err), err)
	})
}

func TestANodeThatMayNotVoteIsNotTakenForTheLeader(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	withRestrictedNode(t, func(ctx context.Context, c *enginetest.Cluster) {
		client := c.Nodes[4]
		c.Gossip.Update("n3", func(p *config.Peer) { p.Voter, p.Leader, p.Term = true, true, 1000 })
		time.Sleep(time.Second)
		c.Leader().Kill() // so that the client looks at gossip again
		require.NoError(c.T, client.Put(ctx, "k", "v"))
		assert.Less(c.T, client.Engine.Status().Term, uint64(1000))
		_, err := client.Config.Transport.Open(ctx, "n3", transport.ClassCommand)
		assert.ErrorContains(c.T, err, "lacks vote")
		_, err = client.Config.Transport.Call(ctx, "n3", protocol.MethodLeader, nil)
		assert.ErrorContains(c.T, err, "lacks vote")
	})
}

func TestEveryFrameHasAVerdict(t *testing.T) {
	const (
		reply = "sent by the server, which ends a stream on which it receives one"
		own   = "concerns only what was permitted on the same stream"
	)
	verdicts := map[string]string{
		"FrameHello": "callerGuard", "FrameRelay": "relayHello, or as FrameHello", "FrameRelayed": "callerGuard",
		"FrameCommands": "guard.command", "FrameQueries": "guard.query", "FrameRoutes": "guard.routes", "FrameFollow": "guard.watch",
		"FrameExpress": "its ticket is random, and only the node whose events it redirects was told it",
		"FrameOffer":   "guard.bulk", "FrameCopy": "guard.bulk", "frameRaftHello": "the gate of the class", "frameRaft": "the gate of the class",
		"FrameWatch": own, "FrameMore": own, "FrameDrop": own, "FrameChunk": own, "FrameEnd": own,
		"FrameWelcome": reply, "FrameMoved": reply, "FrameAnswers": reply, "FrameEvents": reply, "FrameNews": reply, "FrameGone": reply,
		"FrameHave": reply, "FrameDone": reply, "FrameCopied": reply, "FramePart": reply, "FrameDenied": reply, "FrameProgress": reply,
		"FrameTarget": "a size, not a frame",
	}
	for _, dir := range []string{".", "../protocol"} {
		files, err := filepath.Glob(dir + "/*.go")
		require.NoError(t, err)
		for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
			require.NoError(t, err)
			for _, d := range f.Decls {
				group, ok := d.(*ast.GenDecl)
				if !ok || group.Tok != token.CONST {
					continue
				}
				for _, spec := range group.Specs {
					if id := spec.(*ast.ValueSpec).Names[0].Name; strings.HasPrefix(strings.ToLower(id), "frame") {
						assert.Contains(t, verdicts, id, "check the frame in permission.go, and say here how")
						delete(verdicts, id)
					}
				}
			}
		}
	}
	assert.Empty(t, verdicts)
}

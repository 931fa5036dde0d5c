package bft_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func amended(c bft.Charter, change func(*bft.Charter)) bft.Charter {
	c = c.Clone()
	c.Version++
	change(&c)
	return c
}

func signedBatch(member string, stream wire.Stream, number uint64, call wire.Call) []byte {
	return wire.Sign(wire.KindBatch, "test", keyOf(member), (&wire.Batch{Stream: stream, Number: number, Calls: []wire.Call{call}}).Encode())
}

// otherClients returns one batch from each of n new clients of a member.
func otherClients(member string, n int, birth uint64) (txs [][]byte) {
	call := wire.Call{Kind: wire.CallQuery, Body: command.Encode(&command.Query{Kind: command.QueryVersion})}
	for i := range n {
		txs = append(txs, signedBatch(member, wire.Stream{Client: wire.ClientID{byte(i)}, Birth: birth}, 1, call))
	}
	return txs
}

// forceAmendment bypasses the checks of the client, and returns the version afterwards.
func (r *rig) forceAmendment(next bft.Charter, approvals [][]byte) uint64 {
	encoded, err := next.MarshalBinary()
	require.NoError(r.t, err)
	body := (&wire.Amendment{Charter: encoded, Approvals: approvals}).Encode()
	r.inject(signedBatch("carol", wire.Stream{}, uint64(len(r.ordered())+1), wire.Call{Kind: wire.CallAmend, Body: body}))
	time.Sleep(3 * blockTime)
	return r.replicas[0].Charter().Version
}

func TestInvalidAmendmentsAreRefusedByClientsAndReplicas(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, r *rig) {
		c, q, alice := r.charter, r.charter.Quorum(), r.dial("alice")
		next := amended(c, func(c *bft.Charter) { c.MaxHold = time.Minute })
		rival := amended(c, func(c *bft.Charter) { c.MaxHold = time.Hour })
		short := func(last []byte) [][]byte { return append(approvals(c, next, q-1), last) }
		broken := c.Approve(next, keyOf(c.Replicas[q-1].Name))
		broken[40] ^= 1
		refuse := func(want string, next bft.Charter, approvals [][]byte) {
			err := alice.Amend(r.ctx, next, approvals...)
			assert.ErrorIs(t, err, bft.ErrAmendment, want)
			assert.ErrorContains(t, err, want)
			require.EqualValues(t, 1, r.forceAmendment(next, approvals), want)
		}
		refuse("0 replicas have approved", next, nil)
		refuse("replicas have approved it", next, approvals(c, next, q-1))
		refuse("repeats an earlier one", next, short(c.Approve(next, keyOf("r0"))))
		refuse("is not by a replica", next, short(c.Approve(next, keyOf("alice"))))
		refuse("is for another amendment", next, short(c.Approve(rival, keyOf(c.Replicas[q-1].Name))))
		refuse("has an invalid signature", next, short(broken))
		refuse("is malformed", next, short(c.Approve(next, nil)))
		for want, change := range map[string]func(*bft.Charter){
			"changes 2 replicas":    func(c *bft.Charter) { c.Replicas[0], c.Replicas[1] = replicaOf(8), replicaOf(9) },
			"it changes 2 replicas": func(c *bft.Charter) { c.Replicas = append(c.Replicas, replicaOf(8), replicaOf(9)) },
			"2 replicas: change":    func(c *bft.Charter) { c.Replicas[0].Key, c.Replicas[1].Addr = publicOf("r9"), "new.test:1" },
			"renames":               func(c *bft.Charter) { c.Name = "other" },
			"has version 3":         func(c *bft.Charter) { c.Version++ },
		} {
			bad := amended(c, change)
			refuse(want, bad, approvals(c, bad, len(c.Replicas)))
		}
		require.ErrorIs(t, alice.Amend(r.ctx, bft.Charter{}), bft.ErrCharter)

		require.EqualValues(t, 2, r.forceAmendment(next, approvals(c, next, q)))
		require.NoError(t, alice.Amend(r.ctx, next, approvals(c, next, q)...), "a repetition")
		require.EqualValues(t, 2, r.forceAmendment(rival, approvals(c, rival, q)))
		back := amended(next, func(c *bft.Charter) { c.MaxHold = 0 })
		require.NoError(t, alice.Amend(r.ctx, back, approvals(next, back, q)...))
		require.EqualValues(t, 3, r.forceAmendment(next, approvals(c, next, q)), "a replay")
	})
}

func TestClientsFollowTheReplacementOfAReplica(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, r *rig) {
		r.lie(server.Faults{FalseAnswers: true, EarlyVotes: true})
		alice, bob := r.dial("alice"), r.dial("bob")
		h, err := bob.Mutex("shared/m").Lock(r.ctx)
		require.NoError(t, err)
		next := amended(r.charter, func(c *bft.Charter) { c.Replicas[0] = replicaOf(9) })
		require.NoError(t, alice.Amend(r.ctx, next, approvals(r.charter, next, r.charter.Quorum())...))
		require.Equal(t, next.Hash(), alice.Charter().Hash())
		r.join(replicaOf(9))

		// The removed replica and f current ones now lie together.
		r.replicas[r.charter.Faults()].Lie(server.Faults{FalseAnswers: true, EarlyVotes: true})
		time.Sleep(2 * testTTL)
		require.Equal(t, next.Hash(), bob.Charter().Hash())
		require.Equal(t, 2, r.replicas[len(r.replicas)-1].Status().Clients)
		require.Zero(t, r.replicas[0].Status().Clients)
		cert, err := bob.Certify(r.ctx, h)
		require.NoError(t, err)
		g, err := next.Verify(cert)
		require.NoError(t, err)
		require.EqualValues(t, 1, g.Token)

		r.replicas[r.charter.Faults()].Lie(server.Faults{})
		carol, err := r.tryDial(r.charter, "carol")
		require.NoError(t, err)
		require.Equal(t, next.Hash(), carol.Charter().Hash(), "a client that dials with the old charter")
	})
}

func TestAnAmendmentChangesWhatMembersMayDo(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		alice, bob := r.dial("alice"), r.dial("bob")
		_, err := alice.Counter("shared/n").Add(r.ctx, 1)
		require.NoError(t, err)
		_, err = alice.Mutex("shared/a").Lock(r.ctx)
		require.NoError(t, err)
		h, err := bob.Mutex("shared/b").Lock(r.ctx)
		require.NoError(t, err)

		next := amended(r.charter, func(c *bft.Charter) {
			c.Members[0] = bft.Member{Name: "dave", Key: publicOf("dave"), Write: []string{""}}
			c.Members[1].Write = nil
		})
		require.NoError(t, alice.Amend(r.ctx, next, approvals(r.charter, next, 3)...), "a member removes itself")
		time.Sleep(blockTime)
		_, err = alice.Counter("shared/n").Add(r.within(time.Second), 1)
		require.ErrorIs(t, err, bft.ErrKey)
		_, err = bob.Counter("shared/n").Add(r.ctx, 1)
		require.ErrorIs(t, err, bft.ErrDenied)
		require.NoError(t, h.Unlock(r.ctx), "a hold outside the new prefixes can be released")
		dave, err := r.tryDial(next, "dave")
		require.NoError(t, err)
		_, err = dave.Mutex("shared/a").Lock(r.within(2 * testTTL))
		require.NoError(t, err, "the holds of a former member expire")

		// Her key returns under another name. Her old batches must stay executed.
		again := amended(next, func(c *bft.Charter) {
			c.Members = append(c.Members, bft.Member{Name: "alice2", Key: publicOf("alice"), Write: []string{""}})
		})
		old := r.ordered()
		require.NoError(t, dave.Amend(r.ctx, again, approvals(next, again, 3)...))
		for _, tx := range old {
			if bytes.Equal(server.Signer(tx), publicOf("alice")) {
				require.Error(t, r.replicas[0].Check(tx))
			}
		}
	})
}

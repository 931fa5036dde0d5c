package app

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
)

func upgradeTo(rules uint64, signers ...string) []byte {
	m := wire.Upgrade{Rules: rules}
	for _, name := range signers {
		m.Consents = append(m.Consents, wire.Signature{Signer: wire.PublicOf(privateKey(name))})
	}
	return unsigned(wire.KindUpgrade, "r0", m.Encode())
}

func (r *rig) span(replica int, steps uint64) []byte {
	return unsigned(wire.KindSpan, fmt.Sprint("r", replica), (&wire.Span{Step: r.step, Steps: steps, Height: r.height}).Encode())
}

func TestOnlyAQuorumOfReplicasRaisesTheRules(t *testing.T) {
	r := newRig(t)
	r.twin, r.rules = true, FirstRules
	r.apply(upgradeTo(SecondRules, "r0", "r1", "r1", "alice"), r.span(0, 2), r.span(1, 2))
	r.Apply([][]byte{upgradeTo(SecondRules, "r0", "r1", "r2")}, func(s *wire.Signed) bool { return s.Signer != wire.PublicOf(privateKey("r2")) })
	require.EqualValues(t, FirstRules, r.Rules())
	require.Zero(t, r.step, "the first rules have no spans")

	r.apply(upgradeTo(SecondRules, "r0", "r1", "r2"))
	r.apply(upgradeTo(FirstRules, "r0", "r1", "r2"))
	require.EqualValues(t, SecondRules, r.restored().Rules())

	before := r.Checkpoint()
	require.EqualValues(t, NewestRules+1, r.apply(r.span(0, 2), upgradeTo(NewestRules+1, "r0", "r1", "r2")).Rules)
	require.Equal(t, before, r.Checkpoint(), "a block with unknown rules is left to a newer build")
}

func TestASpanNeverCoversTimeBeforeACommand(t *testing.T) {
	r := newRig(t)
	r.twin, r.rules = true, SecondRules
	r.apply(r.span(0, wire.MaxSpan), r.span(0, 20), r.span(1, 5))
	require.EqualValues(t, 5, r.step, "one replica alone has no say")

	withheld := [][]byte{r.span(0, 20), r.span(1, 20)}
	r.login("alice")
	r.apply(withheld...)
	require.EqualValues(t, 6, r.step)

	open := command.OpenSession{TTL: stepNanos, Node: "bob"}
	r.apply(r.tx("bob", commandCall(command.Cmd{Op: command.OpOpenSession, Body: command.Encode(&open)})), r.span(0, 20), r.span(1, 20))
	require.EqualValues(t, 26, r.step)
	require.Len(t, r.sessions, 2, "votes behind a command are counted before it")
}

func TestOnlyTheThirdRulesSayThatAKeyExpires(t *testing.T) {
	for rules, want := range map[uint64]uint64{SecondRules: 0, ThirdRules: command.KeyExpires} {
		r := newRig(t)
		r.rules = rules
		txn := put("alice/k", 1)
		txn.Ops[0].TTL = 1e9
		r.login("alice").must(command.OpTxn, txn)

		res := r.ask("alice", queryCall(command.Query{Kind: command.QueryKey, Name: "alice/k"})).Result
		require.Equal(t, command.OK, res.Code)
		require.Equal(t, want, res.N)
	}
}

package app

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestAStepNeedsTheVotesOfFPlusOneReplicas(t *testing.T) {
	for _, n := range []int{4, 7, 13} {
		a, err := New(testCharter(n))
		require.NoError(t, err)
		f := (n - 1) / 3
		for step := range uint64(2) {
			var txs [][]byte
			for i := range f {
				txs = append(txs, voteOf(i, step), voteOf(i, step), voteOf(i, step+1))
			}
			txs = append(txs, voteOf(n, step), voteOf(n-1, step+1), voteOf(n-1, step-1), unsigned(wire.KindVote, "alice", wire.Number(step)))
			a.Apply(txs, trusting)
			a.Apply([][]byte{voteOf(f, step)}, func(*wire.Signed) bool { return false })
			require.Equal(t, step, a.Step())
			a.Apply([][]byte{voteOf(f, step)}, trusting)
			require.Equal(t, step+1, a.Step())
		}
	}
}

func (r *rig) amendment(change func(*bft.Charter)) wire.Call {
	next := r.charter.Clone()
	next.Version++
	change(&next)
	encoded, err := next.MarshalBinary()
	require.NoError(r.t, err)
	m := wire.Amendment{Charter: encoded}
	for _, replica := range r.charter.Replicas {
		m.Approvals = append(m.Approvals, r.charter.Approve(next, privateKey(replica.Name)))
	}
	return wire.Call{Kind: wire.CallAmend, Body: m.Encode()}
}

func TestTheVoteOfARemovedReplicaDoesNotCount(t *testing.T) {
	r := newRig(t)
	r.twin = true
	r.apply(voteOf(0, 0))
	require.Equal(t, wire.Answer{}, r.ask("alice", r.amendment(func(c *bft.Charter) { c.Replicas[0] = testCharter(5).Replicas[4] })))
	r.apply(voteOf(0, 0), voteOf(1, 0))
	require.Zero(t, r.step)
	r.apply(voteOf(4, 0))
	require.EqualValues(t, 1, r.step)
}

func TestABlockAmendsTheCharterOnce(t *testing.T) {
	r, ahead := newRig(t), newRig(t)
	first := ahead.amendment(func(*bft.Charter) {})
	ahead.ask("alice", first)
	second := ahead.amendment(func(*bft.Charter) {})
	out := r.apply(r.tx("alice", first), r.tx("bob", second))
	require.True(t, out.Amended)
	require.Equal(t, wire.Again, out.Mail[1].Letter.Answers[0].Verdict)
	require.Equal(t, wire.Answer{}, r.ask("bob", second))
	require.EqualValues(t, 3, r.charter.Version)
}

func streamTx(s wire.Stream, number uint64) []byte {
	b := wire.Batch{Stream: s, Number: number, Calls: []wire.Call{queryCall(command.Query{Kind: command.QueryVersion})}}
	return unsigned(wire.KindBatch, "alice", b.Encode())
}

func TestABatchIsExecutedOnceInWhateverOrderItComes(t *testing.T) {
	r, random, done := newRig(t), rand.New(rand.NewPCG(1, 2)), map[uint64]bool{}
	var highest uint64
	for i := range uint64(4000) {
		number := 1 + i/2 + random.Uint64N(300)
		executed := len(r.apply(streamTx(wire.Stream{}, number)).Mail) > 0
		highest = max(highest, number)
		require.Equal(t, !done[number] && number+window > highest, executed, "batch %d", number)
		done[number] = done[number] || executed
	}
}

func TestTheBatchesOfAForgottenStreamStayExecuted(t *testing.T) {
	r := newRig(t)
	first := wire.Stream{Client: wire.ClientID{15: 1}}
	require.Len(t, r.apply(streamTx(first, 1)).Mail, 1)
	require.Empty(t, r.apply(streamTx(wire.Stream{Birth: 1 << 40}, 1)).Mail, "a birth in the future")
	for i := range 2 * MaxStreams {
		require.Len(t, r.apply(streamTx(wire.Stream{Client: wire.ClientID{byte(i)}, Birth: r.height}, 1)).Mail, 1)
	}
	require.Len(t, r.accounts["alice"].streams, MaxStreams)
	r.twin = true
	require.Empty(t, r.apply(streamTx(first, 1)).Mail)
	require.Len(t, r.apply(streamTx(wire.Stream{Client: first.Client, Birth: r.height}, 1)).Mail, 1)
	require.Empty(t, r.apply(streamTx(first, 1), streamTx(first, 2)).Mail)
}

func TestTheVersionsArePinnedInTheCheckpoint(t *testing.T) {
	r := newRig(t)
	require.EqualValues(t, 2, r.ask("alice", queryCall(command.Query{Kind: command.QueryVersion})).Result.N)
	checkpoint := r.Checkpoint()
	require.Equal(t, "clatter bft checkpoint\n\x01\x02", string(checkpoint[:len(magic)+2]))
	for i := range 2 {
		newer := slices.Clone(checkpoint)
		newer[len(magic)+i] += NewestRules
		_, err := FromCheckpoint(newer, sha256.Sum256(newer))
		require.ErrorContains(t, err, "but this build has rules up to 3 and version 2")
	}
}

func TestTheOrderWithinACharterDoesNotAffectTheState(t *testing.T) {
	c := testCharter(4)
	slices.Reverse(c.Replicas)
	slices.Reverse(c.Members)
	slices.Reverse(c.Members[0].Write)
	a, err := New(c)
	require.NoError(t, err)
	r := newRig(t)
	a.Apply([][]byte{voteOf(0, 0)}, trusting)
	r.apply(voteOf(0, 0))
	require.Equal(t, r.Checkpoint(), a.Checkpoint())
}

// fill brings alice to within one large value of her storage quota without allocating it.
func (r *rig) fill() {
	r.ledger.set(idBlocks, "ballast", charge{r.accounts["alice"], maxStorage - r.accounts["alice"].storage - 150<<10})
}

func TestAFullMemberCanStillDeleteAndStopsNobodyElse(t *testing.T) {
	r := newRig(t)
	alice, bob := r.login("alice"), r.login("bob")
	r.fill()
	r.twin = true
	alice.must(command.OpTxn, put("s1", 150<<10-recordSize-2))
	for op, body := range map[command.Op]command.Message{
		command.OpTxn:         put("a", 0),
		command.OpAdd:         &command.Add{Name: "a", Delta: 1},
		command.OpSwapCounter: &command.SwapCounter{Name: "a", New: 1},
		command.OpIDBlock:     &command.IDBlock{Name: "a", Size: 1},
		command.OpAcquire:     acquire("a"),
	} {
		require.Equal(t, outOfStorage().Result, alice.do(op, body), "op %d", op)
	}
	twice := put("s1", 150<<10)
	twice.Ops = append(del("s1").Ops, twice.Ops...)
	require.Equal(t, command.Full, alice.do(command.OpTxn, twice).Code, "one key is refunded twice")
	alice.must(command.OpTxn, put("s1", 100<<10))
	require.Equal(t, command.Full, alice.do(command.OpTxn, put("a", 100<<10)).Code)
	bob.must(command.OpTxn, put("s1", 100<<10))
	alice.must(command.OpTxn, put("a", 100<<10))
}

func TestEveryChargeIsRefunded(t *testing.T) {
	r := newRig(t)
	r.twin = true
	alice, acct := r.login("alice"), r.accounts["alice"]
	charged := func(op command.Op, body command.Message) {
		before := acct.storage
		alice.must(op, body)
		require.Greater(t, acct.storage, before, "op %d", op)
	}
	charged(command.OpTxn, put("a1", 10))
	charged(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyAppend, Key: "a/", TTL: 1}, {Kind: command.KeyPut, Key: "a2", Session: alice.id}}})
	charged(command.OpAdd, &command.Add{Name: "a", Delta: 1})
	charged(command.OpIDBlock, &command.IDBlock{Name: "ai", Size: 1})
	charged(command.OpAcquire, &command.Acquire{Space: command.SpaceElection, Name: "a"})
	charged(command.OpAcquire, acquire("a"))
	target := alice.seq

	before := acct.storage
	alice.do(command.OpRelease, &command.Release{Space: command.SpaceLock, Name: "other", Target: target, Token: 1})
	alice.seq = 0 // the machine repeats the OK of the first put
	alice.must(command.OpDelete, &command.Delete{Kind: command.RecordCounter, Name: "ai"})
	require.Equal(t, before, acct.storage, "a refund for something that still exists")

	alice.seq = 100
	alice.must(command.OpRelease, &command.Release{Space: command.SpaceLock, Name: "a", Target: target, Token: 1})
	require.Equal(t, 1, acct.holds)
	alice.must(command.OpTxn, del("a1"))
	alice.must(command.OpAdd, &command.Add{Name: "a", Delta: -1})
	alice.must(command.OpDelete, &command.Delete{Kind: command.RecordCounter, Name: "ai"})
	alice.must(command.OpDelete, &command.Delete{Kind: command.RecordDirectory, Name: "a/"})
	alice.must(command.OpCloseSession, &command.CloseSession{})
	r.advance(time.Second)
	require.Equal(t, "0 0 0", fmt.Sprint(acct.sessions, acct.holds, acct.storage))
}

func TestAllCopiesOfACommandHaveOneOutcome(t *testing.T) {
	r := newRig(t)
	alice := r.login("alice")
	r.fill()
	done, refused := alice.next(command.OpTxn, put("s1", 100<<10)), alice.next(command.OpTxn, put("a2", 100<<10))
	first := alice.send(done)
	require.Equal(t, command.OK, first.Code)
	require.Equal(t, command.Full, alice.send(refused).Code)

	alice.must(command.OpTxn, del("s1"))
	require.Equal(t, command.Invalid, alice.send(refused).Code, "its caller was told that nothing happened")
	require.Equal(t, command.NotFound, r.ask("alice", queryCall(command.Query{Kind: command.QueryKey, Name: "a2"})).Result.Code)

	r.ask("bob", r.amendment(func(c *bft.Charter) { c.Members[0].Write = nil }))
	require.Equal(t, first, alice.send(done), "it has happened, although it is not permitted any more")
}

func TestSessionsAndOnceKeysAreLimitedForEachMember(t *testing.T) {
	r := newRig(t)
	alice, bob := r.login("alice"), r.login("bob")
	for range maxSessions - 1 {
		r.login("alice")
	}
	require.Equal(t, command.Full, r.tryOpen("alice", time.Minute).Code)
	r.login("bob")

	once := func(u *user) command.Code {
		cmd := u.next(command.OpAdd, &command.Add{Name: "s", Delta: 1})
		cmd.Once.Key = fmt.Sprint(cmd.Seq)
		return u.send(cmd).Code
	}
	r.accounts["alice"].recent.count = maxRecent - 2
	require.Equal(t, command.OK, once(alice))
	alice.must(command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "a", LockDelay: 1})
	require.Equal(t, command.Full, once(alice))
	require.Equal(t, command.Full, alice.do(command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "a2", LockDelay: 1}).Code)
	require.Equal(t, command.OK, once(bob))
	r.advance(time.Minute)
	require.Equal(t, command.OK, once(alice))
}

func TestUnconfirmedHoldsCountSoThatMaxHoldCannotBeEscaped(t *testing.T) {
	testsize.Medium(t)
	r := newRig(t)
	alice := &user{rig: r, name: "alice", id: command.SessionID(r.tryOpen("alice", time.Second).N)}
	renew := func(d time.Duration) {
		for range d / wire.Step {
			r.ask("alice", commandCall(command.Cmd{Op: command.OpKeepAlive, Body: command.Encode(&command.KeepAlive{Sessions: []command.SessionID{alice.id}})}))
			r.advance(wire.Step)
		}
	}
	for i := range maxHolds {
		alice.must(command.OpAcquire, acquire(fmt.Sprint("s", i)))
	}
	renew(4 * time.Second)
	r.login("bob").must(command.OpAcquire, acquire(fmt.Sprint("s", maxHolds-1)))
	release := &command.Release{Space: command.SpaceLock, Name: "s0", Target: 1}
	alice.send(command.Cmd{Session: alice.id, Seq: 1, Op: command.OpRelease, Body: command.Encode(release)}) // not executed
	require.Equal(t, command.Full, alice.do(command.OpAcquire, acquire("a")).Code)
	alice.do(command.OpRelease, release)
	alice.must(command.OpAcquire, acquire("a"))
}

func TestOneBlockGivesAMemberLimitedAnswers(t *testing.T) {
	r := newRig(t)
	alice := r.login("alice")
	var swapAll command.Txn
	for i := range 5 {
		alice.must(command.OpTxn, put(fmt.Sprint("s", i), 250<<10))
		swapAll.Ops = append(swapAll.Ops, command.KeyOp{Kind: command.KeyDelete, Key: fmt.Sprint("s", i), WantOld: true})
	}
	require.Equal(t, command.Invalid, alice.do(command.OpTxn, &swapAll).Code)

	scan := queryCall(command.Query{Kind: command.QueryScan, Name: "s"})
	var txs [][]byte
	for range 40 {
		txs = append(txs, r.tx("alice", slices.Repeat([]wire.Call{scan}, wire.MaxCalls)...))
	}
	out := r.apply(append(txs, r.tx("bob", scan))...)
	letter := out.Mail[0].Letter.Encode()
	require.Less(t, len(letter), wire.MaxLetter)
	require.NoError(t, new(wire.Letter).Decode(letter))
	require.Equal(t, wire.Again, out.Mail[0].Letter.Answers[10].Verdict)
	require.NotEmpty(t, out.Mail[1].Letter.Answers[0].Result.Body)
}

func TestAFailureOfTheMachineIsReportedAndSurvived(t *testing.T) {
	r := newRig(t)
	r.block = &block{}
	require.Equal(t, command.Invalid, r.execute(&command.Cmd{Op: 250}, nil).Code)
	require.Equal(t, command.Invalid, r.read(nil).Code)
	require.Len(t, r.block.Panics, 2)
	r.login("alice")
}

func TestALargeExpiryIsWorkedOffWithoutFurtherCalls(t *testing.T) {
	defer func(was uint64) { bounds.Slice = was }(bounds.Slice)
	bounds.Slice = 1
	r := newRig(t)
	alice := r.login("alice")
	for i := range 3 * maxSlices {
		txn := put(fmt.Sprint("a", i), 0)
		txn.Ops[0].TTL = 1
		alice.must(command.OpTxn, txn)
	}
	r.twin = true
	r.advance(2 * wire.Step)
	scan := queryCall(command.Query{Kind: command.QueryScan, Name: "a"})
	require.Equal(t, wire.Answer{Verdict: wire.Again}, r.ask("alice", scan))
	r.apply()
	require.Zero(t, r.accounts["alice"].storage)
	require.Equal(t, wire.Answered, r.ask("alice", scan).Verdict)
}

func TestCommandsThatAreCostlyToDecodeUseUpTheirMembersShareOfABlock(t *testing.T) {
	testsize.Medium(t)
	r := newRig(t)
	alice := r.login("alice")
	const n = 140_000
	body := append(append([]byte{0, 0}, wire.Number(n)...), make([]byte, n)...) // a Txn of n empty operations
	costly := commandCall(command.Cmd{Session: alice.id, Seq: 1, Op: command.OpTxn, Body: body})
	answers := r.apply(r.tx("alice", costly, costly, costly)).Mail[0].Letter.Answers
	require.Equal(t, command.Invalid, answers[0].Result.Code)
	require.Equal(t, wire.Again, answers[2].Verdict)
}

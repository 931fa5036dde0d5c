package app

import (
	"crypto/sha256"
	"flag"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var seeds = flag.Uint64("seeds", 10, "runs of TestRandomCallsNeverMakeReplicasDiverge")

const secret = "bob's secret"

// populated returns a state in which bob has a secret, a counter and a lock, and alice waits for it.
func populated(t testing.TB) (alice, bob *user) {
	r := newRig(t)
	alice, bob = r.login("alice"), r.login("bob")
	bob.must(command.OpAcquire, acquire("s"))
	bob.must(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "b", Value: []byte(secret), Session: bob.id}}})
	bob.must(command.OpAdd, &command.Add{Name: "b", Delta: 7})
	alice.must(command.OpTxn, put("a", 3))
	require.Equal(t, command.Queued, alice.do(command.OpAcquire, acquire("s")).Code)
	r.twin = true
	return alice, bob
}

// untouched checks that alice has neither changed nor learned what is bob's.
func untouched(t testing.TB, bob *user) {
	for _, letter := range letters(bob.last) {
		require.NotContains(t, string(letter), secret)
	}
	require.Contains(t, string(bob.machine.Query(&command.Query{Kind: command.QueryKey, Name: "b"}).Body), secret)
	require.EqualValues(t, 7, bob.machine.Query(&command.Query{Kind: command.QueryCounter, Name: "b"}).N)
	require.True(t, bob.stands(bob.id, 1, hold{space: command.SpaceLock, name: "s"}))
}

// randomCall returns a call that is mostly well-formed, with few names and many extreme numbers.
func randomCall(random *rand.Rand, u *user) wire.Call {
	name := func() string { return []string{"a", "a/", "b", "s", "s", "s2", ""}[random.IntN(7)] }
	number := func() uint64 {
		return []uint64{0, 0, 0, 1, 2, uint64(time.Second), math.MaxInt64, math.MaxUint64}[random.IntN(8)]
	}
	session := func() command.SessionID { return []command.SessionID{0, 0, u.id, 2, 3, 99}[random.IntN(6)] }
	ref := command.HoldRef{Session: session(), Seq: u.seq - random.Uint64N(6)}
	space, token := command.Space(1+random.IntN(2)), command.Token(random.IntN(4))
	keyOp := func() command.KeyOp {
		return command.KeyOp{Kind: command.KeyOpKind(1 + random.IntN(3)), Key: name(), Value: []byte("v"), Session: session(), TTL: number(), WantOld: number() > 0, RealTime: number() > 0}
	}
	var cmd command.Cmd
	switch random.IntN(13) {
	case 0, 1:
		cmd = u.next(command.OpAcquire, &command.Acquire{Space: space, Name: name(), MaxHold: number(), LockDelay: number(), Lineage: []command.HoldRef{ref}})
	case 2:
		cmd = u.next(command.OpAcquire, &command.Acquire{Space: space, Name: name(), More: []string{name()}, Try: number() > 0})
	case 3:
		cmd = u.next(command.OpRelease, &command.Release{Space: space, Name: name(), Target: ref.Seq, Token: token})
	case 4:
		cmd = u.next(command.OpCancelWait, &command.CancelWait{Space: space, Name: name(), Target: ref.Seq + number()})
	case 5, 6:
		cmd = u.next(command.OpTxn, &command.Txn{Ops: []command.KeyOp{keyOp(), keyOp()}[:1+random.IntN(2)]})
	case 7:
		cmd = u.next(command.OpAdd, &command.Add{Name: name(), Delta: int64(number())})
		cmd.Once.Key = name()
	case 8:
		cmd = u.next(command.OpDelete, &command.Delete{Kind: command.RecordKind(random.IntN(4)), Name: name()})
	case 9:
		cmd = u.next(command.OpOpenSession, &command.OpenSession{TTL: number(), Node: u.name, Nonce: number()})
	case 10:
		cmd = u.next(command.Op(random.IntN(100)), &command.IDBlock{Name: name(), Size: number()})
	case 11:
		return wire.Call{Kind: wire.CallCertify, Body: command.Encode(&command.Guard{Space: space, Name: name(), Hold: ref, Token: token})}
	default:
		kind := []command.QueryKind{1, 2, 3, 10, 11, 12, 13, 20}[random.IntN(8)]
		return queryCall(command.Query{Kind: kind, Space: space, Session: session(), Name: name(), After: name(), Rev: command.Rev(number()), Limit: number(), Topic: command.Topic(space)})
	}
	if random.IntN(8) == 0 {
		cmd.Seq, cmd.Done = ref.Seq+number(), []uint64{number(), u.seq + 2}
	}
	return commandCall(cmd)
}

func TestRandomCallsNeverMakeReplicasDiverge(t *testing.T) {
	testsize.Large(t)
	defer func(was uint64) { bounds.Slice = was }(bounds.Slice)
	for seed := range *seeds {
		bounds.Slice = 1 + seed%2*999 // 1 leaves a backlog in the machine
		random := rand.New(rand.NewPCG(seed, 0))
		alice, bob := populated(t)
		for range 3 { // time stands still, so bob keeps his lock
			alice.apply(alice.tx("alice", randomCall(random, alice), randomCall(random, alice), randomCall(random, alice)))
			untouched(t, bob)
		}
		for range 60 {
			var txs [][]byte
			for _, u := range []*user{alice, bob} {
				txs = append(txs, u.tx(u.name, randomCall(random, u), randomCall(random, u)), voteOf(random.IntN(4), u.step))
			}
			alice.apply(txs...)
		}
	}
}

// FuzzCall is a dishonest member, who signs whatever the fuzzer makes.
func FuzzCall(f *testing.F) {
	testsize.Medium(f)
	alice, bob := populated(f)
	start := alice.Checkpoint()
	random := rand.New(rand.NewPCG(1, 1))
	for range 60 {
		c := randomCall(random, alice)
		f.Add(uint8(c.Kind), c.Body)
	}
	f.Add(uint8(wire.CallAmend), alice.amendment(func(*bft.Charter) {}).Body)
	f.Fuzz(func(t *testing.T, kind uint8, body []byte) {
		a, err := decode(start)
		require.NoError(t, err)
		r := &rig{App: a, t: t, twin: true, batches: 100}
		r.apply(r.tx("alice", wire.Call{Kind: wire.CallKind(kind), Body: body[:min(len(body), wire.MaxCommand+1)]}))
		untouched(t, &user{rig: r, id: bob.id})
		r.advance(wire.Step)
	})
}

// FuzzBlock is a dishonest proposer who can also forge signatures.
func FuzzBlock(f *testing.F) {
	alice, _ := populated(f)
	start := alice.Checkpoint()
	f.Add(voteOf(0, 0), voteOf(1, 0))
	f.Add(alice.tx("alice", commandCall(alice.next(command.OpTxn, put("a", 1)))), streamTx(wire.Stream{Client: wire.ClientID{1}, Birth: 1}, math.MaxUint64))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		a, err := decode(start)
		require.NoError(t, err)
		r := &rig{App: a, t: t, twin: true}
		r.apply(first, second, first)
		r.restored()
	})
}

func FuzzRestore(f *testing.F) {
	alice, _ := populated(f)
	f.Add(alice.Checkpoint())
	f.Fuzz(func(t *testing.T, checkpoint []byte) {
		a, err := FromCheckpoint(checkpoint, sha256.Sum256(checkpoint))
		if err != nil {
			require.ErrorAs(t, err, new(*CheckpointError))
			return
		}
		a.Apply([][]byte{voteOf(0, a.step), voteOf(1, a.step), streamTx(wire.Stream{}, 1000)}, trusting)
		require.NotEmpty(t, a.Checkpoint())
	})
}

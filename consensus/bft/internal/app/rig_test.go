package app

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
)

var privateKeys sync.Map

func privateKey(name string) ed25519.PrivateKey {
	key, ok := privateKeys.Load(name)
	if !ok {
		seed := sha256.Sum256([]byte(name))
		key = ed25519.NewKeyFromSeed(seed[:])
		privateKeys.Store(name, key)
	}
	return key.(ed25519.PrivateKey)
}

func testCharter(replicas int) bft.Charter {
	c := bft.Charter{Name: "test", Version: 1, MaxHold: time.Second}
	for i := range replicas {
		name := fmt.Sprint("r", i)
		c.Replicas = append(c.Replicas, bft.Replica{Name: name, Addr: name + ".test:1", PeerAddr: name + ".test:2", Key: []byte(privateKey(name)[32:])})
	}
	for _, name := range []string{"alice", "bob"} {
		c.Members = append(c.Members, bft.Member{Name: name, Key: []byte(privateKey(name)[32:]), Write: []string{name[:1], "s"}})
	}
	return c
}

// unsigned returns a transaction for an Apply that takes every signature as valid.
func unsigned(kind wire.Kind, signer string, body []byte) []byte {
	return bytes.Join([][]byte{{wire.Format, byte(kind)}, privateKey(signer)[32:], make([]byte, 64), body}, nil)
}

func trusting(*wire.Signed) bool { return true }

func voteOf(replica int, step uint64) []byte {
	return unsigned(wire.KindVote, fmt.Sprint("r", replica), wire.Number(step))
}

type rig struct {
	*App
	t       testing.TB
	twin    bool // apply each block also to a copy that is restored from a checkpoint
	batches uint64
	last    Outcome
}

func newRig(t testing.TB) *rig {
	a, err := New(testCharter(4))
	require.NoError(t, err)
	return &rig{App: a, t: t}
}

func (r *rig) restored() *App {
	checkpoint := r.Checkpoint()
	twin, err := FromCheckpoint(checkpoint, sha256.Sum256(checkpoint))
	require.NoError(r.t, err)
	for name, acct := range r.accounts {
		o := twin.accounts[name]
		require.Equal(r.t, fmt.Sprint(o.sessions, o.holds, o.storage), fmt.Sprint(acct.sessions, acct.holds, acct.storage), "the sums of %s have drifted", name)
	}
	return twin
}

func letters(out Outcome) (all [][]byte) {
	for _, m := range out.Mail {
		b := m.Letter.Encode()
		all = append(all, b)
	}
	return all
}

func (r *rig) apply(txs ...[]byte) Outcome {
	var twin *App
	if r.twin {
		twin = r.restored()
	}
	r.last = r.Apply(txs, trusting)
	require.Empty(r.t, r.last.Panics)
	if r.twin {
		require.Equal(r.t, letters(r.last), letters(twin.Apply(txs, trusting)))
		require.Equal(r.t, r.Checkpoint(), twin.Checkpoint())
	}
	return r.last
}

func (r *rig) advance(d time.Duration) {
	for range d / wire.Step {
		r.apply(voteOf(0, r.step), voteOf(1, r.step))
	}
}

func (r *rig) tx(member string, calls ...wire.Call) []byte {
	r.batches++
	return unsigned(wire.KindBatch, member, (&wire.Batch{Number: r.batches, Step: r.step, Calls: calls}).Encode())
}

// ask makes one call in a block of its own.
func (r *rig) ask(member string, call wire.Call) wire.Answer {
	return r.apply(r.tx(member, call)).Mail[0].Letter.Answers[0]
}

func commandCall(cmd command.Cmd) wire.Call {
	return wire.Call{Kind: wire.CallCommand, Body: cmd.Encode()}
}

func queryCall(q command.Query) wire.Call {
	return wire.Call{Kind: wire.CallQuery, Body: command.Encode(&q)}
}

// user is a session of a member.
type user struct {
	*rig
	name string
	id   command.SessionID
	seq  uint64
}

func (r *rig) tryOpen(member string, ttl time.Duration) command.Result {
	open := command.OpenSession{TTL: uint64(ttl), Node: member, Nonce: r.batches}
	return r.ask(member, commandCall(command.Cmd{Op: command.OpOpenSession, Body: command.Encode(&open)})).Result
}

func (r *rig) login(member string) *user {
	res := r.tryOpen(member, time.Minute)
	require.Equal(r.t, command.OK, res.Code)
	return &user{rig: r, name: member, id: command.SessionID(res.N)}
}

// next returns a command that acknowledges the answers before the last ten.
func (u *user) next(op command.Op, body command.Message) command.Cmd {
	u.seq++
	return command.Cmd{Session: u.id, Seq: u.seq, Floor: u.seq - min(u.seq, 10), Op: op, Body: command.Encode(body)}
}

func (u *user) send(cmd command.Cmd) command.Result { return u.ask(u.name, commandCall(cmd)).Result }

func (u *user) do(op command.Op, body command.Message) command.Result {
	return u.send(u.next(op, body))
}

func (u *user) must(op command.Op, body command.Message) command.Result {
	res := u.do(op, body)
	require.Equal(u.t, command.OK, res.Code, "%s", res.Body)
	return res
}

func put(key string, size int) *command.Txn {
	return &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: key, Value: make([]byte, size)}}}
}

func del(key string) *command.Txn {
	return &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyDelete, Key: key}}}
}

func acquire(name string) *command.Acquire {
	return &command.Acquire{Space: command.SpaceLock, Name: name}
}

// Package app is the replicated application of Byzantine mode. It stands between the blocks that
// the engine orders, whose contents nobody vouches for, and the state machine, which trusts its
// callers. It executes each signed batch once, checks permissions and quotas, counts time votes and
// amends the charter.
//
// Like package machine, it is deterministic: it has no goroutines, clocks or I/O, and no result
// depends on the order of a map. Any change to what Apply does needs new rules; see [NewestRules].
package app

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/version"
)

// MachineVersion is the cluster version at which the state machine runs, whatever newer ones the
// build has. Like the rules, it is in every checkpoint, and so in the application hash.
const MachineVersion = version.Second

// App is the state of one replica. Methods that only read may run beside each other.
type App struct {
	charter bft.Charter
	encoded []byte // the charter
	rules   uint64
	height  uint64
	step    uint64            // of cluster time
	votes   map[wire.Key]bool // for each replica of the charter: whether it has voted that step is over

	accounts map[string]*account   // by name, also of former members
	members  map[wire.Key]*account // of the current ones
	sessions map[command.SessionID]*session
	ledger   ledger
	machine  *machine.Machine

	block *block // during Apply
}

// Outcome is what a block has produced.
type Outcome struct {
	Mail    []*Mail
	Changes []command.Event // that can be watched
	Amended bool

	// Rules is not 0 if the block raises the rules. If they are above NewestRules, nothing was applied.
	Rules uint64

	// Panics are those of the state machine. They would be the same on every replica, so the call is
	// refused and the cluster goes on.
	Panics []string
}

// Mail is what a replica signs and sends to one client.
type Mail struct {
	Letter wire.Letter
	Grants []wire.Grant

	eventBytes int
}

// block is the scratch state of one Apply.
type block struct {
	Outcome
	mail  map[*stream]*Mail
	spent map[*account]*spending
}

// New returns the state before the first block.
func New(c bft.Charter) (*App, error) {
	encoded, err := c.MarshalBinary()
	if err != nil {
		return nil, err
	}
	a := empty()
	var canonical bft.Charter
	if err := canonical.UnmarshalBinary(encoded); err != nil {
		return nil, err
	}
	a.install(canonical, encoded)
	a.block = &block{}
	defer func() { a.block = nil }()
	a.run(command.OpVersion, &command.SetVersion{To: MachineVersion})
	// Bounds are set by a command, which needs a session.
	id := command.SessionID(a.run(command.OpOpenSession, &command.OpenSession{TTL: 1, Node: "genesis"}).N)
	set := a.execute(&command.Cmd{Session: id, Seq: 1, Op: command.OpBounds, Body: command.Encode(&bounds)}, nil)
	a.execute(&command.Cmd{Session: id, Seq: 2, Op: command.OpCloseSession}, nil)
	if set.Code != command.OK || a.machine.Version() != MachineVersion {
		return nil, fmt.Errorf("the state machine refuses its initial settings with code %d", set.Code)
	}
	return a, nil
}

func empty() *App {
	return &App{rules: FirstRules, accounts: map[string]*account{}, sessions: map[command.SessionID]*session{}, ledger: newLedger(), machine: machine.New()}
}

// Height returns the height of the last block.
func (a *App) Height() uint64 { return a.height }

// Step returns the current step of cluster time.
func (a *App) Step() uint64 { return a.step }

// Charter returns the charter in force and its binary form. The caller must not change them.
func (a *App) Charter() (bft.Charter, []byte) { return a.charter, a.encoded }

// IsMember reports whether key is that of a member.
func (a *App) IsMember(key wire.Key) bool { return a.members[key] != nil }

// IsReplica reports whether key is that of a replica.
func (a *App) IsReplica(key wire.Key) bool {
	_, ok := a.votes[key]
	return ok
}

// Why a transaction would be skipped.
var (
	ErrStranger = errors.New("the charter does not allow its signer to send it")
	ErrReplayed = errors.New("it has been executed or is outdated")
	ErrGone     = errors.New("its stream has been forgotten")
	ErrEarly    = errors.New("it is a vote for a future step")
)

// Tx is a decoded transaction: a batch, a time vote or an upgrade.
type Tx struct {
	wire.Signed
	Batch   wire.Batch
	Vote    wire.Vote
	Span    wire.Span
	Upgrade wire.Upgrade
}

// Parse decodes a transaction without verifying its signature. The result aliases raw.
func Parse(raw []byte) (*Tx, error) {
	if len(raw) > wire.MaxTx {
		return nil, fmt.Errorf("%w: a transaction of %d bytes, at most %d are allowed", wire.ErrMalformed, len(raw), wire.MaxTx)
	}
	signed, err := wire.Open(raw)
	if err != nil {
		return nil, err
	}
	tx := &Tx{Signed: signed}
	switch tx.Kind {
	case wire.KindBatch:
		return tx, tx.Batch.Decode(tx.Body)
	case wire.KindVote:
		return tx, tx.Vote.Decode(tx.Body)
	case wire.KindSpan:
		return tx, tx.Span.Decode(tx.Body)
	case wire.KindUpgrade:
		return tx, tx.Upgrade.Decode(tx.Body)
	}
	return nil, fmt.Errorf("%w: a message of kind %d is not a transaction", wire.ErrMalformed, tx.Kind)
}

// Admit returns nil if tx is worth ordering, provided that its signature is valid. It allows for
// this replica being a little behind.
func (a *App) Admit(tx *Tx) error {
	switch tx.Kind {
	case wire.KindVote:
		return a.admitVote(tx.Signer, tx.Vote.Step)
	case wire.KindSpan:
		return a.admitSpan(tx.Signer, &tx.Span)
	case wire.KindUpgrade:
		return a.admitUpgrade(tx)
	}
	acct := a.members[tx.Signer]
	if acct == nil {
		return ErrStranger
	}
	return acct.admit(&tx.Batch)
}

// Apply executes the next block and skips whatever is not valid in it. verify must report whether a
// signature is valid; it lets the caller use a cache.
func (a *App) Apply(txs [][]byte, verify func(*wire.Signed) bool) Outcome {
	b := &block{mail: map[*stream]*Mail{}, spent: map[*account]*spending{}}
	a.block = b
	defer func() { a.block = nil }()

	// Upgrades are read first, so that a block that needs a newer build leaves the state unchanged.
	for tx := range a.valid(txs, verify, wire.KindUpgrade) {
		b.Rules = max(b.Rules, tx.Upgrade.Rules)
	}
	if b.Rules > NewestRules {
		return b.Outcome
	}

	ordered := []wire.Kind{wire.KindBatch, wire.KindVote}
	if a.rules >= SecondRules {
		a.countSpans(a.valid(txs, verify, wire.KindSpan, wire.KindVote))
		ordered = []wire.Kind{wire.KindBatch}
	}

	a.height++
	for tx := range a.valid(txs, verify, ordered...) {
		if tx.Kind == wire.KindVote {
			a.vote(tx.Signer, tx.Vote.Step)
		} else {
			a.batch(a.members[tx.Signer], &tx.Batch)
		}
	}

	if b.Rules != 0 {
		a.raise(b.Rules)
	}
	a.catchUp()

	for _, m := range b.Mail {
		m.Letter.Step = a.step
	}

	return b.Outcome
}

// valid yields the transactions of some kinds that are valid when their turn comes.
func (a *App) valid(txs [][]byte, verify func(*wire.Signed) bool, kinds ...wire.Kind) iter.Seq[*Tx] {
	return func(yield func(*Tx) bool) {
		for _, raw := range txs {
			if s, err := wire.Peek(raw); err != nil || !slices.Contains(kinds, s.Kind) {
				continue
			}
			if tx, err := Parse(raw); err == nil && a.Admit(tx) == nil && tx.Authentic(verify) && !yield(tx) {
				return
			}
		}
	}
}

// mailTo returns this block's mail for a stream.
func (a *App) mailTo(acct *account, s *stream) *Mail {
	m := a.block.mail[s]
	if m == nil {
		s.letters++
		m = &Mail{Letter: wire.Letter{Member: wire.KeyOf(acct.Key), Stream: s.Stream, Number: s.letters}}
		a.block.mail[s], a.block.Mail = m, append(a.block.Mail, m)
	}
	return m
}

// install puts a charter in force.
func (a *App) install(c bft.Charter, encoded []byte) {
	votes, members := map[wire.Key]bool{}, map[wire.Key]*account{}
	for _, r := range c.Replicas {
		votes[wire.KeyOf(r.Key)] = a.votes[wire.KeyOf(r.Key)]
	}
	for _, m := range c.Members {
		acct := a.accounts[m.Name]
		if acct == nil {
			acct = &account{}
			a.accounts[m.Name] = acct
		}
		if !bytes.Equal(acct.Key, m.Key) {
			// The key may have been in an earlier charter, so its old batches must stay refused.
			acct.streams, acct.minBirth = map[wire.ClientID]*stream{}, a.height
		}
		acct.Member, members[wire.KeyOf(m.Key)] = m, acct
	}
	for _, acct := range a.members {
		if members[wire.KeyOf(acct.Key)] != acct {
			acct.Member, acct.streams = bft.Member{Name: acct.Name}, nil // it keeps its charges
		}
	}
	a.charter, a.encoded, a.votes, a.members = c, encoded, votes, members
}

func refusal(v wire.Verdict, reason string) wire.Answer {
	return wire.Answer{Verdict: v, Result: command.Result{Body: []byte(reason)}}
}

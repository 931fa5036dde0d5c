package app

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
)

// command checks, adjusts and executes a member's command.
func (a *App) command(c *caller, body []byte) wire.Answer {
	var cmd command.Cmd
	in := codec.Reader(body, MachineVersion)
	cmd.Fields(&in)
	if in.Err != nil {
		return invalid("malformed command")
	}
	c.work += len(cmd.Done) / elementsAWork

	if why := a.foreign(c.account, cmd.Session); why != "" {
		return refusal(wire.Denied, why)
	}
	if !offered(cmd.Op) {
		return a.refuse(&cmd, notOffered())
	}

	req, err := permit.Pinned(&cmd, MachineVersion)
	if err != nil {
		c.work += len(body) / elementsAWork // each byte may have been decoded as an element
		return a.refuse(&cmd, invalid("malformed command"))
	}
	c.work += (len(req.Accesses) + len(req.Sessions) + len(req.Tasks)) / elementsAWork
	if why := a.forbidden(c.account, &req); why != "" {
		return a.refuse(&cmd, refusal(wire.Denied, why))
	}

	if cmd.Once.Key != "" {
		if !c.recent.fits(a.step) {
			return a.refuse(&cmd, tooManyRecent())
		}
		// The state machine has one table of once keys. Hashing in the name keeps the members' keys apart.
		sum := sha256.Sum256([]byte(c.Name + "\x00" + cmd.Once.Key))
		cmd.Once.Key = hex.EncodeToString(sum[:16])
	}

	answer := a.dispatch(c, &cmd)
	if cmd.Once.Key != "" && answer.Verdict == wire.Answered && answer.Result.Code == command.OK {
		c.recent.add(a.step, uint64(len(answer.Result.Body)))
	}

	return answer
}

func (a *App) dispatch(c *caller, cmd *command.Cmd) wire.Answer {
	switch cmd.Op {
	case command.OpOpenSession:
		return with(a, c, cmd, (*App).open)
	case command.OpKeepAlive:
		return with(a, c, cmd, (*App).renew)
	case command.OpAcquire:
		return with(a, c, cmd, (*App).acquire)

	case command.OpRelease:
		return with(a, c, cmd, func(a *App, c *caller, cmd *command.Cmd, m *command.Release) wire.Answer {
			return a.release(c, cmd, m.Target)
		})
	case command.OpCancelWait:
		return with(a, c, cmd, func(a *App, c *caller, cmd *command.Cmd, m *command.CancelWait) wire.Answer {
			return a.release(c, cmd, m.Target)
		})

	case command.OpTxn:
		return with(a, c, cmd, (*App).txn)

	case command.OpAdd:
		return with(a, c, cmd, func(a *App, c *caller, cmd *command.Cmd, m *command.Add) wire.Answer {
			return a.count(c, cmd, m.Name)
		})
	case command.OpSwapCounter:
		return with(a, c, cmd, func(a *App, c *caller, cmd *command.Cmd, m *command.SwapCounter) wire.Answer {
			return a.count(c, cmd, m.Name)
		})

	case command.OpIDBlock:
		return with(a, c, cmd, (*App).reserveIDs)
	case command.OpDelete:
		return with(a, c, cmd, (*App).deleteRecord)
	}

	return a.pass(c, cmd)
}

// with decodes the body of a command for its handler.
func with[T any, P interface {
	*T
	command.Message
}](a *App, c *caller, cmd *command.Cmd, handle func(*App, *caller, *command.Cmd, P) wire.Answer) wire.Answer {
	m := P(new(T))
	if command.DecodeAt(cmd.Body, m, MachineVersion) != nil {
		return a.refuse(cmd, invalid("malformed command"))
	}
	return handle(a, c, cmd, m)
}

// placeholder is a command body that the machine refuses whatever its state is, and
// placeholderAnswer is how that refusal begins. No member can send OpCompact.
var (
	placeholder       = command.Encode(&command.Compact{Rev: math.MaxUint64})
	placeholderAnswer = []byte("compact ")
)

func isPlaceholder(res *command.Result) bool {
	return res.Code == command.Invalid && bytes.HasPrefix(res.Body, placeholderAnswer)
}

// refuse makes a refusal final. A client may have sent several copies of a command, and quotas and
// permissions can change between them. So a placeholder takes the command's sequence number in the
// machine: no later copy is executed, and if an earlier one was, its result is the answer.
func (a *App) refuse(cmd *command.Cmd, refusal wire.Answer) wire.Answer {
	if cmd.Session == 0 || cmd.Seq == 0 {
		return refusal
	}
	res := a.execute(&command.Cmd{Session: cmd.Session, Seq: cmd.Seq, Floor: cmd.Floor, Done: cmd.Done, Op: command.OpCompact, Body: placeholder}, nil)
	if isPlaceholder(&res) {
		return refusal
	}
	return wire.Answer{Result: res}
}

// pass hands a permitted command to the machine.
func (a *App) pass(c *caller, cmd *command.Cmd) wire.Answer {
	if s := a.sessions[cmd.Session]; s != nil && s.sequences.fresh(cmd.Seq) {
		s.sequences.record(cmd.Seq)
	}
	res := a.execute(cmd, c.account)
	if isPlaceholder(&res) {
		return invalid("an earlier copy of this command was refused: make the call again")
	}
	return wire.Answer{Result: res}
}

func (a *App) open(c *caller, cmd *command.Cmd, m *command.OpenSession) wire.Answer {
	switch {
	case len(m.Seal) > 0:
		return notOffered()
	case m.TTL > uint64(wire.MaxTTL):
		return invalid(fmt.Sprintf("a session's TTL is at most %v", wire.MaxTTL))
	case c.sessions >= maxSessions:
		return overQuota(maxSessions, "sessions of one member")
	}
	m.TTL = padded(m.TTL)
	cmd.Body = command.Encode(m)
	answer := a.pass(c, cmd)
	if id := command.SessionID(answer.Result.N); answer.Result.Code == command.OK && a.sessions[id] == nil {
		a.sessions[id] = &session{owner: c.account, client: c.batch.Client, ttl: m.TTL, holds: map[uint64]hold{}}
		c.sessions++
	}
	return answer
}

// renew refuses a renewal that was signed more than a TTL ago. A replica that alone has received the
// last renewals of a dying holder could otherwise submit them one by one, each a TTL later.
func (a *App) renew(c *caller, cmd *command.Cmd, m *command.KeepAlive) wire.Answer {
	if len(m.Sessions) > maxSessions {
		return invalid(fmt.Sprintf("a renewal has at most %d sessions", maxSessions))
	}
	age := (a.step - min(a.step, c.batch.Step)) * stepNanos
	for _, id := range m.Sessions {
		if s := a.sessions[id]; s != nil && age > s.ttl {
			return wire.Answer{Verdict: wire.Again}
		}
	}
	return a.pass(c, cmd)
}

func (a *App) acquire(c *caller, cmd *command.Cmd, m *command.Acquire) wire.Answer {
	h := hold{space: m.Space, name: m.Name, size: uint64(len(cmd.Body) + recordSize*(1+len(m.More)))}
	if m.Space == command.SpaceElection {
		h.size += maxAnnounced
	}

	switch {
	// A certificate must mean an exclusive hold, and no member may choose its place among the waiters of a lock.
	case m.Shared || (m.Space == command.SpaceLock && m.Score != 0):
		return a.refuse(cmd, notOffered())
	case m.LockDelay > uint64(wire.MaxTTL):
		return a.refuse(cmd, invalid(fmt.Sprintf("a lock delay is at most %v", wire.MaxTTL)))
	case c.holds >= maxHolds:
		return a.refuse(cmd, overQuota(maxHolds, "holds and waits of one member"))
	case !c.fits(h.size):
		return a.refuse(cmd, outOfStorage())
	case m.LockDelay > 0 && !c.recent.fits(a.step):
		return a.refuse(cmd, tooManyRecent())
	}

	if limit := uint64(a.charter.MaxHold); limit > 0 && (m.MaxHold == 0 || m.MaxHold > limit) {
		m.MaxHold = limit
	}
	if a.takesTurns() && m.Problem() == "" {
		m.Score = a.score(c, m)
	}
	m.MaxHold, m.LockDelay = padded(m.MaxHold), padded(m.LockDelay)
	cmd.Body = command.Encode(m)

	if len(m.Lineage) > 0 {
		c.work += len(m.Lineage)/elementsAWork + heavyWork // the search for a deadlock
	}

	answer := a.pass(c, cmd)
	if s := a.sessions[cmd.Session]; s != nil && a.stands(cmd.Session, cmd.Seq, h) && s.add(cmd.Seq, h) && m.LockDelay > 0 {
		c.recent.add(a.step, uint64(len(cmd.Body)+recordSize*len(m.More))) // a delay outlives its hold
	}

	return answer
}

// stands asks the machine whether a request holds or waits. An answer does not tell: it may be that
// of an earlier command with the same sequence number.
func (a *App) stands(id command.SessionID, seq uint64, h hold) bool {
	code := a.readWait(id, seq, h.space, h.name).Code
	return code == command.OK || code == command.Queued
}

// release executes a Release or a CancelWait.
func (a *App) release(c *caller, cmd *command.Cmd, target uint64) wire.Answer {
	answer := a.pass(c, cmd)
	s := a.sessions[cmd.Session]
	if s == nil {
		return answer
	}
	h, charged := s.holds[target]
	if !charged || a.stands(cmd.Session, target, h) {
		return answer
	}
	// A hold that was taken away leaves a note, which counts until it is confirmed. See maxHolds.
	var state command.SessionState
	res := a.read(&command.Query{Kind: command.QuerySession, Session: cmd.Session})
	c.work += len(res.Body) / bytesAWork * heavyWork
	if command.Decode(res.Body, &state) != nil {
		return answer
	}
	for _, note := range state.Notes {
		if note.Seq == target {
			return answer
		}
	}
	s.remove(target)
	return answer
}

func (a *App) txn(c *caller, cmd *command.Cmd, m *command.Txn) wire.Answer {
	if len(m.Submits) > 0 {
		return a.refuse(cmd, notOffered())
	}

	more, old, timed := a.ledger.measure(c.account, m)
	switch {
	case more > 0 && !c.fits(uint64(more)):
		return a.refuse(cmd, outOfStorage())
	case old > maxOldValues:
		return a.refuse(cmd, invalid(fmt.Sprintf("a transaction returns at most %d bytes of old values", maxOldValues)))
	}

	if timed {
		for i := range m.Ops {
			m.Ops[i].TTL = padded(m.Ops[i].TTL)
		}
		cmd.Body = command.Encode(m)
	}

	c.work += len(m.Ops) / 2
	before, changes := a.machine.Rev(), len(a.block.Changes)
	answer := a.pass(c, cmd)
	for _, e := range a.block.Changes[changes:] {
		c.work += len(e.Body) / bytesAWork // events copy the old values
	}

	if answer.Result.Code == command.OK && answer.Result.Rev > before {
		for i := range m.Ops {
			if m.Ops[i].Kind == command.KeyAppend {
				a.ledger.claim(directories, m.Ops[i].Key, c.account)
			}
		}
	}

	return answer
}

// count executes an Add or a SwapCounter. A counter takes storage while it is not 0.
func (a *App) count(c *caller, cmd *command.Cmd, name string) wire.Answer {
	if !a.ledger.affords(counters, name, c.account) {
		return a.refuse(cmd, outOfStorage())
	}
	answer := a.pass(c, cmd)
	if a.read(&command.Query{Kind: command.QueryCounter, Name: name}).N == 0 {
		a.ledger.drop(counters, name)
	} else {
		a.ledger.claim(counters, name, c.account)
	}
	return answer
}

func (a *App) reserveIDs(c *caller, cmd *command.Cmd, m *command.IDBlock) wire.Answer {
	switch {
	// Deleting a name raises the first ID of all new names, so large blocks could use up everybody's.
	case m.Size > maxIDBlock:
		return a.refuse(cmd, invalid(fmt.Sprintf("a block has at most %d IDs", maxIDBlock)))
	case !a.ledger.affords(idBlocks, m.Name, c.account):
		return a.refuse(cmd, outOfStorage())
	}
	answer := a.pass(c, cmd)
	if answer.Result.Code == command.OK {
		a.ledger.claim(idBlocks, m.Name, c.account)
	}
	return answer
}

// deleteRecord refunds only under a sequence number that is known to be new. Under another, the
// machine may repeat an earlier OK and delete nothing.
func (a *App) deleteRecord(c *caller, cmd *command.Cmd, m *command.Delete) wire.Answer {
	s := a.sessions[cmd.Session]
	fresh := s != nil && s.sequences.fresh(cmd.Seq)
	answer := a.pass(c, cmd)
	if answer.Result.Code != command.OK || !fresh {
		return answer
	}
	if m.Kind == command.RecordDirectory {
		a.ledger.drop(directories, m.Name)
	} else {
		a.ledger.drop(counters, m.Name)
		a.ledger.drop(idBlocks, m.Name)
	}
	return answer
}

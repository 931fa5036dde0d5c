package voter

import (
	"cmp"
	"slices"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/telemetry/audit"
)

// auditor logs the operator commands that this voter has proposed. Only the applier uses it.
type auditor struct {
	log    audit.Log
	recent [64]commandID // a command is sent again if its answer is lost
	next   int
}

type commandID struct {
	session command.SessionID
	seq     uint64
}

func (v *Voter) audit(p protocol.Proposal, result *command.Result) {
	var c command.Cmd
	if _, seeds := p.Sink.(*seeder); seeds || c.Decode(p.Cmd) != nil || result.Code == command.NoSession {
		return
	}
	a, id := &v.auditor, commandID{c.Session, c.Seq}
	r, ok := audit.Describe(&c)
	if !ok || slices.Contains(a.recent[:], id) {
		return
	}
	a.recent[a.next], a.next = id, (a.next+1)%len(a.recent)
	if result.Code != command.OK {
		r.Details, r.Routine = append(r.Details, "refused", true), true
	}
	a.log.Write(v.cfg.Logger, v.senderOf(p, c.Session), r)
}

// senderOf names the node that sent a command.
func (v *Voter) senderOf(p protocol.Proposal, session command.SessionID) string {
	c, remote := p.Sink.(*caller)
	switch {
	case !remote:
		return v.cfg.Name
	case c.guard != nil:
		return c.guard.who.Name
	}
	// Without a policy, a voter that relays a stream does not say whose it is.
	v.mu.RLock()
	defer v.mu.RUnlock()
	owner, _ := v.machine.SessionOwner(session)
	return cmp.Or(owner, c.peer)
}

package app

import (
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
)

const unavailable = "Byzantine mode does not offer this operation"

func notOffered() wire.Answer { return refusal(wire.Denied, unavailable) }

// offered is the allow-list of commands.
func offered(op command.Op) bool {
	switch op {
	case command.OpOpenSession, command.OpKeepAlive, command.OpCloseSession,
		command.OpAcquire, command.OpCancelWait, command.OpRelease, command.OpAnnounce,
		command.OpTxn, command.OpAdd, command.OpSwapCounter, command.OpIDBlock, command.OpDelete:
		return true
	}
	return false
}

// forbidden says why a member may not make a request, or "".
func (a *App) forbidden(acct *account, req *permit.Request) string {
	if req.Opens && (req.Node != acct.Name || req.Origin != 0) {
		return "a session must have its member's name and no origin" // an origin can end other sessions
	}

	for _, s := range req.Sessions {
		if why := a.foreign(acct, s.ID); why != "" {
			return why
		}
	}

	for _, access := range req.Accesses {
		switch access.Kind {
		case permit.OnceKey: // each member has its own
			continue
		case permit.Key, permit.Lock, permit.Election, permit.Counter:
		default:
			return unavailable
		}

		switch {
		case access.Action != permit.Read && access.Action != permit.Write:
			return unavailable
		case req.Releases: // also after an amendment has taken the prefix away
		case covers(acct.Write, access.Name):
		case access.Action == permit.Read && covers(acct.Read, access.Name):
		default:
			// %+q, because what %q escapes depends on the Unicode tables of the build.
			return fmt.Sprintf("the charter does not let it %s %s %+q", access.Action, access.Kind, access.Name[:min(len(access.Name), 256)])
		}
	}

	return ""
}

// foreign refuses the session of another member. One that is not open is left to the machine, which
// reports it as ended: nothing can open it between this check and the command.
func (a *App) foreign(acct *account, id command.SessionID) string {
	if s := a.sessions[id]; s != nil && s.owner != acct {
		return fmt.Sprintf("session %x belongs to another member", uint64(id))
	}
	return ""
}

func covers(prefixes []string, name string) bool {
	for _, p := range prefixes {
		if strings.HasPrefix(name, p) {
			return true
		}
	}
	return false
}

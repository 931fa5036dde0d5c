package machine

import (
	"crypto/sha256"
	"fmt"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// How a session changes hands. Its TTL is 10 s, and it holds a lock under token 1:
//
//	 4 s   P1 renews it: P1 may believe until 13 s at most, and the cluster counts until 15
//	 5 s   P1 is paused, with its whole machine
//	 6 s   P2 shows the secret and has the session: boot 1, token 2, and 9 s to wait
//	 8 s   P1 goes on. Whatever it sends is refused, and its next renewal tells it so. Until
//	       then it may believe, and nobody else does; a resource that has seen token 2
//	       refuses its writes
//	15 s   P2 may rely on the lock
//
// If P1 has said Suspend before it stopped, or if P2 runs on the same data directory, which
// P1 had locked, nobody is left who could believe, and P2 need not wait.

// sealSize is that of a hash: a seal is one.
const sealSize = sha256.Size

// heir is what a session knows of the process that has it and of the next one, beside the Boot,
// Suspended and Alone of [table.Session].
type heir struct {
	seal    string // of the next process's proof; "" if there can be none
	process uint64 // that has resumed it, see Resume
}

func (s *session) heirFields(k *codec.Coder) {
	k.Uint64(&s.Boot)
	k.String(&s.seal)
	k.Bool(&s.Suspended)
	k.Uint64(&s.process)
	k.Uint64(&s.Alone)
}

// obeys reports whether a command is from the process that has the session. A copy of
// the Suspend that ended its time finds that done.
func (s *session) obeys(c *command.Cmd) bool {
	return command.BootOf(c.Seq) == s.Boot && (!s.Suspended || c.Op == command.OpSuspend)
}

// suspend is the farewell of a process that will be followed by another.
func (t *sessions) suspend(a *apply, s *session) command.Result {
	if s.seal == "" {
		return table.Invalid("suspend: the session cannot be resumed")
	}
	s.begins(a)
	s.vacate(a)
	return command.Result{}
}

// vacate leaves a session to the next process: nobody believes in it. Its holds stay, but
// a wait would be granted to nobody.
func (s *session) vacate(a *apply) {
	s.Suspended = true
	a.m.locks.SessionSuspended(&a.Step, &s.Requester)
}

// resume makes the sender the owner of a session.
//
// The answer says for how long it has to wait before it may believe in what it holds: the
// process before may be alive, and not know.
func (t *sessions) resume(a *apply, c *command.Resume) command.Result {
	if why := command.NameProblem(c.Node); why != "" || len(c.Seal) != sealSize {
		return table.Invalid("resume: the seal is none, or the node's " + why)
	}
	key := table.OpenRequest{Node: c.Node, Boot: c.Boot, Nonce: c.Nonce}
	if s := t.opened[key]; s != nil {
		if s.ID != c.Session {
			return table.Invalid("resume: the nonce is that of another session")
		}
		return s.resumed(a)
	}
	// Before the session is looked at: if the process before had the same directory it is gone, and
	// that makes the session a suspended one, for which nobody has to wait.
	if !t.replace(a, c.Origin, c.Boot) {
		return command.Result{Code: command.Stale}
	}
	s := t.open(c.Session)
	if s == nil || s.seal == "" || s.seal != string(command.Seal(c.Proof)) || s.Ending != "" || s.Boot == command.MaxBoot {
		return command.Result{Code: command.NotFound} // for whatever reason: who guesses learns nothing
	}
	t.replaceOne(a, s) // it may be in the backlog of its node's restart
	s.BeforeWrite()
	// The process before may believe until its last renewal has run out, unless it has said
	// farewell or is the sender itself.
	if !s.Suspended && (c.Process == 0 || c.Process != s.process) {
		s.Alone = max(s.Alone, s.Deadline)
	}
	// Taken out while the tables still find it: they go by what changes now.
	t.remove(s)
	s.OpenedBy, s.origin, s.seal = key, c.Origin, string(c.Seal)
	s.Boot, s.Suspended, s.process = s.Boot+1, false, c.Process
	s.window = window{floor: command.Sequences(s.Boot) + 1}
	s.DropNotes()
	s.begins(a)
	t.insert(s)
	a.m.locks.SessionResumed(&a.Step, &s.Requester)
	return s.resumed(a)
}

// resumed answers a Resume, also a copy: for how long the process before may still
// believe.
func (s *session) resumed(a *apply) command.Result {
	info := s.info(a.Clock)
	return command.Result{N: max(s.Alone, a.Clock) - a.Clock, Body: command.Encode(&info)}
}

// checkHeir verifies that an earlier process has left only holds that the present one may ask for,
// and waits that are being removed. A stored answer would be given to a command of the next one (L4).
func (s *session) checkHeir() error {
	if s.Boot > command.MaxBoot || s.seal != "" && len(s.seal) != sealSize {
		return fmt.Errorf("L3: session %x of boot %d has a seal of %d bytes", uint64(s.ID), s.Boot, len(s.seal))
	}
	if s.window.floor <= command.Sequences(s.Boot) {
		return fmt.Errorf("L4: session %x of boot %d keeps answers of the process before", uint64(s.ID), s.Boot)
	}
	return s.CheckInherited()
}

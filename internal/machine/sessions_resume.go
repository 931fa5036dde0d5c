package machine

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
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

// A sequence is the boot of its session (20 bits) | a counter from 1 (44 bits). So
// (session, boot, number) is one key: what a process sends is told by it from what the
// next one sends, who knows none of its numbers.
const (
	sequenceBits = 44
	maxBoot      = 1<<20 - 1
)

// Sequences returns the number below the first sequence of a boot of a session.
func Sequences(boot uint64) uint64 { return boot << sequenceBits }

func bootOf(seq uint64) uint64 { return seq >> sequenceBits }

// sealSize is that of a hash: a seal is one.
const sealSize = sha256.Size

// Proof returns what opens a session for its next process, the boot'th. It follows from
// the session's secret and opens nothing else: it stands in the log ever after.
func Proof(secret []byte, boot uint64) []byte {
	mac := hmac.New(sha256.New, secret)
	mac.Write(binary.BigEndian.AppendUint64(nil, boot))
	return mac.Sum(nil)
}

// Seal returns what the state keeps instead of a proof.
func Seal(proof []byte) []byte {
	sum := sha256.Sum256(proof)
	return sum[:]
}

// heir is what a session knows of the process that has it and of the next one.
type heir struct {
	boot      uint64 // how often it was resumed: on top of each sequence of its commands
	seal      string // of the next process's proof; "" if there can be none
	suspended bool   // nobody believes in it until it is resumed
	process   uint64 // that has resumed it, see Resume

	// alone is the cluster time from which on no process before this one believes in it, nor one
	// that has borrowed its tasks. Nothing that the session holds may be free, or be believed in, before.
	alone uint64
}

func (h *heir) fields(k *coder) {
	k.u64(&h.boot)
	k.str(&h.seal)
	k.flag(&h.suspended)
	k.u64(&h.process)
	k.u64(&h.alone)
}

// boot returns the boot under which the i'th session is renewed.
func (m *KeepAlive) boot(i int) uint64 {
	if i >= len(m.Boots) {
		return 0
	}
	return m.Boots[i]
}

// obeys reports whether a command is from the process that has the session. A copy of
// the Suspend that ended its time finds that done.
func (s *session) obeys(c *Cmd) bool {
	return bootOf(c.Seq) == s.boot && (!s.suspended || c.Op == OpSuspend)
}

// suspend is the farewell of a process that will be followed by another.
func (t *sessions) suspend(a *apply, s *session) Result {
	if s.seal == "" {
		return invalid("suspend: the session cannot be resumed")
	}
	s.begins(a)
	s.vacate(a)
	return Result{}
}

// vacate leaves a session to the next process: nobody believes in it. Its holds stay, but
// a wait would be granted to nobody.
func (s *session) vacate(a *apply) {
	s.suspended = true
	a.m.locks.abandon(a, s)
	a.m.locks.continueHandover(a, s)
}

// resume makes the sender the owner of a session.
//
// The answer says for how long it has to wait before it may believe in what it holds: the
// process before may be alive, and not know.
func (t *sessions) resume(a *apply, c *Resume) Result {
	if why := checkName(c.Node); why != "" || len(c.Seal) != sealSize {
		return invalid("resume: the seal is none, or the node's " + why)
	}
	key := opening{c.Node, c.Boot, c.Nonce}
	if s := t.opened[key]; s != nil {
		if s.id != c.Session {
			return invalid("resume: the nonce is that of another session")
		}
		return s.resumed(a)
	}
	// Before the session is looked at: if the process before had the same directory it is gone, and
	// that makes the session a suspended one, for which nobody has to wait.
	if !t.replace(a, c.Origin, c.Boot) {
		return Result{Code: Stale}
	}
	s := t.open(c.Session)
	if s == nil || s.seal == "" || s.seal != string(Seal(c.Proof)) || s.ending != "" || s.boot == maxBoot {
		return Result{Code: NotFound} // for whatever reason: who guesses learns nothing
	}
	t.replaceOne(a, s) // it may be in the backlog of its node's restart
	s.changing()
	// The process before may believe until its last renewal has run out, unless it has said
	// farewell or is the sender itself.
	if !s.suspended && (c.Process == 0 || c.Process != s.process) {
		s.alone = max(s.alone, s.deadline)
	}
	// Taken out while the tables still find it: they go by what changes now.
	t.remove(s)
	s.opening, s.origin, s.seal = key, c.Origin, string(c.Seal)
	s.boot, s.suspended, s.process = s.boot+1, false, c.Process
	s.window, s.notes = window{floor: Sequences(s.boot) + 1}, nil
	s.begins(a)
	t.insert(s)
	a.m.locks.inherit(a, s)
	return s.resumed(a)
}

// resumed answers a Resume, also a copy: for how long the process before may still
// believe.
func (s *session) resumed(a *apply) Result {
	info := s.info(a.clock)
	return Result{N: max(s.alone, a.clock) - a.clock, Body: Encode(&info)}
}

// checkHeir verifies that an earlier process has left only holds that the present one may ask for,
// and waits that are being removed. A stored answer would be given to a command of the next one (L4).
func (s *session) checkHeir() error {
	if s.boot > maxBoot || s.seal != "" && len(s.seal) != sealSize {
		return fmt.Errorf("L3: session %x of boot %d has a seal of %d bytes", uint64(s.id), s.boot, len(s.seal))
	}
	if s.window.floor <= Sequences(s.boot) {
		return fmt.Errorf("L4: session %x of boot %d keeps answers of the process before", uint64(s.id), s.boot)
	}
	for _, r := range s.requests {
		abandoned := !r.held() && (s.suspended || r.orphaned())
		if abandoned && r.seq > s.handover.waits || bootOf(r.seq) > s.boot {
			return fmt.Errorf("L3: session %x of boot %d waits for nobody: %d", uint64(s.id), s.boot, r.seq)
		}
	}
	return nil
}

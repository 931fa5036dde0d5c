package durable

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

const (
	fullLasts       = 2 * time.Second // for so long after a refusal, the next one is expected
	leastFullWindow = 16              // tasks
)

// fullness is what a queue has learned from refusals for lack of room. It lets a full queue answer any
// number of callers with a few small commands. submitter.mu guards it.
//
// A refusal also answers the submissions that are at least as large and were waiting before its command
// was sent, because their calls were in progress when the queue was full. Later ones have to ask, but it
// is enough to send a few more of them than the queue has recently accepted.
type fullness struct {
	until    time.Duration // see recent
	keyUntil time.Duration // see expectsRefusal
	window   int           // tasks in flight beyond which submissions like the refused one wait

	// The latest refusal that says something about other submissions. reply is nil if there was none.
	reply    *reply
	part     int
	entered  uint64 // the number of the last submission that it may answer
	least    load
	headroom command.Headroom
	isNew    bool // takeRefused has not seen it
}

// recent reports whether the queue is probably still full.
func (u *fullness) recent(now time.Duration) bool { return now < u.until }

// expectsRefusal reports whether the queue or one of its fair keys is probably still full. A shared command would
// then be refused as a whole, which costs all its callers a second commit.
func (u *fullness) expectsRefusal(now time.Duration) bool { return u.recent(now) || now < u.keyUntil }

// note records the answer to a flight. Each accepted task widens the window and each refused one narrows
// it, so that after a round trip it is twice what was accepted.
func (u *fullness) note(f *flight, r *reply, part int, now time.Duration) {
	if !u.recent(now) {
		u.window = leastFullWindow
	}
	if r.err != nil {
		return
	}
	if sparesOtherKeys(r.results[part]) {
		u.keyUntil = now + fullLasts
		return
	}
	if r.results[part].Code != command.Full {
		u.window = min(u.window+f.tasks, flightTasks)
		return
	}
	u.until, u.window = now+fullLasts, max(u.window-f.tasks, leastFullWindow)

	s := f.subs[0] // a refused flight of several is sent separately instead of landing
	if !s.needsOnlyRoom() || (u.entered >= f.entered && u.covers(s)) {
		return
	}
	u.reply, u.part, u.entered, u.isNew = r, part, f.entered, true
	u.least, u.headroom = load{len(s.tasks), s.size}, s.headroom
	if atMaxReady(r.results[part]) {
		u.least.bytes = 0
	}
}

// holdsBack reports whether s has to wait because it would probably be refused, and the tasks aloft ask already.
func (u *fullness) holdsBack(s *submission, aloft int, now time.Duration) bool {
	return u.recent(now) && aloft >= u.window && u.resembles(s)
}

// takeRefused takes the submissions that a new refusal answers out of the outbox. They are not sent, so they wait for
// no turn. b.mu is held.
func (b *submitter) takeRefused() (refused []*submission) {
	if !b.full.isNew {
		return nil
	}
	b.full.isNew = false

	for s := range b.outbox.All() {
		if s.number > b.full.entered {
			break
		}
		if b.full.resembles(s) {
			refused = append(refused, s)
		}
	}
	for _, s := range refused {
		b.takeOut(s)
	}
	return refused
}

// covers reports whether the refusal is a true answer to s.
func (u *fullness) covers(s *submission) bool { return s.number <= u.entered && u.resembles(s) }

// resembles reports whether the cluster would have refused s in place of the submission that it did refuse.
func (u *fullness) resembles(s *submission) bool {
	if u.reply == nil || s.headroom > u.headroom {
		return false
	}
	return len(s.tasks) >= u.least.tasks && s.size >= u.least.bytes && s.needsOnlyRoom()
}

// needsOnlyRoom reports whether the answer to s depends on its size alone. A full queue still answers a
// repeat or a duplicate, reports a missing predecessor or group first, and has a separate limit on sets of labels.
func (s *submission) needsOnlyRoom() bool {
	if s.once.Key != "" {
		return false
	}
	for i := range s.tasks {
		if t := &s.tasks[i]; t.Unique != "" || len(t.After) > 0 || t.Group != 0 || len(t.Needs) > 0 {
			return false
		}
	}
	return true
}

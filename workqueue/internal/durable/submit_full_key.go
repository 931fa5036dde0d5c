package durable

import (
	"container/list"
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

const (
	maxFullKeys  = 1024 // of a queue, whose refusals are remembered
	windowGrowth = 8    // tasks for each accepted one, so that a key with room has its whole window after three round trips
)

// fullKey is a fair key that has recently refused a submission. It limits the calls that ask the cluster, so that any
// number of them leave the outbox to other keys: those that fit into its window ask, and one more, the probe. As with
// fullness, the window follows what is accepted, and a refusal also answers those that were waiting before it was
// asked for. submitter.mu guards the fields.
type fullKey struct {
	until   time.Duration // up to when another refusal is expected
	window  int           // tasks that may be asked for at once, beside the probe
	asking  int           // tasks in the window
	probing bool          // always true while calls wait, so that the end of the probe serves them
	waiting list.List     // of *keyCall, oldest first

	// The latest refused submission.
	number   uint64
	least    load // its size, in the measures that the refusal depends on
	headroom command.Headroom
	result   command.Result
}

// keyCall is a submission to a fullKey.
type keyCall struct {
	key     *fullKey
	sub     *submission
	arrived uint64        // submitter.entered when it came
	decided chan struct{} // closed once a waiting call has its verdict
	verdict keyVerdict
	refusal command.Result // for keyRefused
}

// keyVerdict is what a fullKey has decided about a call.
type keyVerdict uint8

const (
	keyWaits    keyVerdict = iota
	keyInWindow            // it asks as a part of the window
	keyProbes              // it asks as the probe
	keyReleased            // it asks without a limit, since the key is no longer known to be full
	keyRefused             // the refusal of another call answers it
)

// decide gives c its verdict and reports true, unless c has to wait.
func (k *fullKey) decide(c *keyCall, now time.Duration) bool {
	s := c.sub
	resembles := len(s.tasks) >= k.least.tasks && s.size >= k.least.bytes && s.headroom <= k.headroom
	switch {
	case now >= k.until:
		c.verdict = keyReleased
	case k.number > c.arrived && resembles:
		c.verdict, c.refusal = keyRefused, k.result
	case k.asking+len(s.tasks) <= k.window:
		c.verdict = keyInWindow
		k.asking += len(s.tasks)
		s.doubtful = k.window < flightTasks // the widest window means that the key has room
	case !k.probing:
		c.verdict, k.probing = keyProbes, true
		s.doubtful = true
	}
	return c.verdict != keyWaits
}

// serve wakes waiting calls up to the first that has to go on waiting.
func (k *fullKey) serve(now time.Duration, newestFirst bool) {
	next := k.waiting.Front
	if newestFirst {
		next = k.waiting.Back
	}
	for e := next(); e != nil; e = next() {
		c, _ := e.Value.(*keyCall)
		if !k.decide(c, now) {
			return
		}
		k.waiting.Remove(e)
		close(c.decided)
	}
}

// end frees the place of a call that has asked, learns from its outcome, and serves those that wait. Each accepted task
// widens the window, and each refused one in it narrows it. A refused probe does not, or one call that never fits would
// hold back the small ones that do.
func (k *fullKey) end(c *keyCall, err error, abandoned bool, now time.Duration) {
	tasks := len(c.sub.tasks)
	if c.verdict == keyInWindow {
		k.asking -= tasks
	} else {
		k.probing = false
	}

	switch {
	case err == nil:
		k.window = min(k.window+windowGrowth*tasks, flightTasks)
	case c.sub.refusedByKey(err):
		if c.verdict == keyInWindow {
			k.window = max(k.window-tasks, 0)
		}
	case !abandoned:
		k.until = 0 // this error answers no other call, and they must not wait for theirs one by one
	}
	// After a stall, the oldest calls are all about to give up too. Only a new one would get an answer for the rest.
	k.serve(now, abandoned)
}

// commonKey returns the fair key of all tasks of s, if they have the same.
func (s *submission) commonKey() (key string, ok bool) {
	key = s.tasks[0].FairKey
	for i := range s.tasks {
		if s.tasks[i].FairKey != key {
			return "", false
		}
	}
	return key, true
}

// enterByKey is enter, except that a submission to a full key first waits for its turn.
func (b *submitter) enterByKey(ctx context.Context, s *submission) ([]queuetype.TaskID, error) {
	key, ok := s.commonKey()
	if !ok || !s.needsOnlyRoom() { // only an answer that depends on room alone can be shared
		return b.enter(ctx, s)
	}

	c, err := b.awaitTurn(ctx, key, s)
	if err != nil {
		return nil, err
	}
	ids, err := b.enter(ctx, s)
	full := s.refusedByKey(err)
	if c == nil && !full {
		return ids, err
	}

	abandoned := err != nil && ctx.Err() != nil
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.engine.now()
	if full {
		b.noteFullKey(key, s, now)
	}
	if c != nil {
		c.key.end(c, err, abandoned, now)
	}
	return ids, err
}

// refusedByKey reports whether a limit of its fair key has refused s, whose call has ended with err.
func (s *submission) refusedByKey(err error) bool {
	if !errors.Is(err, queuetype.ErrFull) {
		return false
	}
	r := s.place.reply
	return r != nil && r.err == nil && sparesOtherKeys(r.results[s.place.part])
}

// awaitTurn waits until s may ask the cluster. It returns the call to pass to fullKey.end, or nil if the key is not
// known to be full. The error may be a refusal that another caller has got meanwhile.
func (b *submitter) awaitTurn(ctx context.Context, key string, s *submission) (*keyCall, error) {
	if !b.anyFullKey.Load() {
		return nil, nil
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	k, now := b.fullKeys[key], b.engine.now()
	if k == nil || now >= k.until {
		if !b.full.expectsRefusal(now) {
			b.fullKeys = nil
			b.anyFullKey.Store(false)
		}
		return nil, nil
	}
	if err := b.overloaded(s); err != nil {
		return nil, err
	}

	c := &keyCall{key: k, sub: s, arrived: b.entered}
	if !k.decide(c, now) {
		c.decided = make(chan struct{})
		e := k.waiting.PushBack(c)
		b.waitOutside(s, func() {
			select {
			case <-c.decided:
			case <-ctx.Done():
			}
		})
		k.waiting.Remove(e) // unless serve has done so
	}

	switch c.verdict {
	case keyWaits:
		return nil, b.engine.Ledger.Unserved(ctx)
	case keyRefused:
		b.countRefusal(c.refusal)
		return nil, refused(c.refusal)
	case keyReleased:
		return nil, nil
	default:
		return c, nil
	}
}

// noteFullKey records that the fair key of s has refused it. b.mu is held.
func (b *submitter) noteFullKey(key string, s *submission, now time.Duration) {
	k := b.fullKeys[key]
	if k == nil {
		if len(b.fullKeys) >= maxFullKeys {
			maps.DeleteFunc(b.fullKeys, func(_ string, k *fullKey) bool { return now >= k.until })
		}
		if len(b.fullKeys) >= maxFullKeys {
			return
		}
		if b.fullKeys == nil {
			b.fullKeys = map[string]*fullKey{}
		}
		k = &fullKey{}
		b.fullKeys[key] = k
		b.anyFullKey.Store(true)
	}

	if now >= k.until {
		k.window = 0
	}
	k.until = now + fullLasts
	if s.number < k.number {
		return
	}
	k.number, k.least, k.headroom = s.number, load{len(s.tasks), s.size}, s.headroom
	k.result = s.place.reply.results[s.place.part]
	if strings.HasPrefix(k.result.Exhausted(), command.KeyFullText) {
		k.least.bytes = 0
	}
}

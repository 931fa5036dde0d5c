package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/transport"
)

// Staleness says how old the answer to a read may be. The zero value asks for a
// linearizable read.
type Staleness struct {
	MaxAge  time.Duration // how long ago the state may have been current; [AnyAge] sets no bound
	AtLeast machine.Rev   // the state has this revision, or a later one
}

// AnyAge is the MaxAge of a read that may be as old as it likes.
const AnyAge = time.Duration(math.MaxInt64)

// StaleError reports a read that may be old, but not as old as the replicas it has asked,
// which are out of touch with the leader. It Is [ErrStale].
type StaleError struct {
	// Age is how old the newest of them can be at most. [AnyAge] means that it has not been
	// in touch since its start.
	Age     time.Duration
	MaxAge  time.Duration // what was asked for
	Rev     machine.Rev   // of its state
	AtLeast machine.Rev   // what was asked for
}

// Error says how old the state is and what was asked for.
func (e *StaleError) Error() string {
	if e.Rev < e.AtLeast {
		return fmt.Sprintf("%v: it is at revision %d, and %d was asked for", ErrStale, e.Rev, e.AtLeast)
	}
	if e.Age == AnyAge {
		return fmt.Sprintf("%v: it has not been in touch since its start, and %v was asked for", ErrStale, e.MaxAge)
	}
	return fmt.Sprintf("%v: it may be %v old, and %v was asked for", ErrStale, e.Age.Round(time.Millisecond), e.MaxAge)
}

// Is makes the error an ErrStale.
func (e *StaleError) Is(target error) bool { return target == ErrStale }

// age is how old the state of this replica can be at most: everything that was committed
// before its last confirmed read round began is applied here (protocol 32). Contact with a
// leader would say nothing: that may be deposed, and what it sends may be late.
func (v *voter) age() time.Duration {
	began := v.fresh.Load()
	if began == nil {
		return AnyAge
	}
	// The monotonic clock may stand while the machine is suspended, and the wall clock may be
	// set. The longer of the two errs on the safe side.
	now := time.Now()
	return max(now.Sub(*began), now.Round(0).Sub(began.Round(0)))
}

// sight is what a replica says to a stale read.
type sight struct {
	old    bool // it is not what was asked for: the replica is out of touch, and older
	age    time.Duration
	rev    machine.Rev
	result machine.Result // unless old
}

// glance answers out of the state as it stands here, if that is new enough, without a word
// to anybody. Else it makes a linearizable read, if this replica can make one.
func (v *voter) glance(ctx context.Context, q *machine.Query, s Staleness) (sight, error) {
	// The age first: the state only gets newer after it.
	now := sight{age: v.age()}
	v.mu.RLock()
	now.rev = v.machine.Rev()
	if now.old = now.age > s.MaxAge || now.rev < s.AtLeast; !now.old {
		now.result = v.machine.Query(q)
	}
	v.mu.RUnlock()
	if !now.old {
		return now, nil
	}
	current := make(chan sight, 1)
	err := v.look(ctx, func(m *machine.Machine) { current <- sight{rev: m.Rev(), result: m.Query(q)} })
	if err == nil {
		now = <-current
	}
	if errors.Is(err, errStopped) {
		err = nil // out of touch: what is known is an answer, too
	}
	return now, err
}

// judge turns what a replica has said into the outcome of the read.
func (s Staleness) judge(seen sight) (machine.Result, error) {
	switch {
	case seen.old:
		return machine.Result{}, &StaleError{Age: seen.age, MaxAge: s.MaxAge, Rev: seen.rev, AtLeast: s.AtLeast}
	case seen.rev < s.AtLeast:
		return machine.Result{}, fmt.Errorf("query: %w: revision %d has not happened, the newest one is %d", ErrInvalid, s.AtLeast, seen.rev)
	}
	return seen.result, nil
}

// QueryStale reads a state that may be old, within the bounds of s. This node's own replica
// answers it, at once if it can. A node without one, or whose own has to catch up, asks the voters
// in turn.
//
// A replica that is in touch with the leader always has an answer. Errors: a *[StaleError],
// and that soon, if none of those asked is in touch or new enough; [ErrNoQuorum] when ctx
// ends first; [ErrInvalid] for an AtLeast that has not happened; [ErrClosed].
func (c *Client) QueryStale(ctx context.Context, q *machine.Query, s Staleness) (machine.Result, error) {
	if s == (Staleness{}) {
		return c.Query(ctx, q)
	}
	var seen sight
	var err error
	v := c.engine.member()
	if v != nil {
		seen, err = v.glance(ctx, q, s)
	}
	if v == nil || err == nil && seen.old && v.behind.Load() {
		seen, err = c.askAround(ctx, appendGlance(nil, c.engine.hash(), s, q))
	}
	switch {
	// Looked at last, because a replica that has ended still has its state.
	case c.engine.ctx.Err() != nil:
		return machine.Result{}, ErrClosed
	case err == nil:
		return s.judge(seen)
	case ctx.Err() != nil:
		err = noQuorum(ctx, "query", c.engine.why())
	}
	return machine.Result{}, err
}

const methodGlance = "consensus/glance"

// askAround asks the voters in turn until one is new enough. If none is, what the newest
// of them says counts.
func (c *Client) askAround(ctx context.Context, req []byte) (best sight, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.engine.ctx, cancel)()
	for best.old = true; ctx.Err() == nil; {
		heard := false
		names := c.engine.voterNames()
		for range names {
			at := c.glances.Load()
			seen, err := c.ask(ctx, names[at%uint32(len(names))], req)
			if err == nil && !seen.old {
				return seen, nil
			}
			if err == nil && (!heard || seen.age < best.age) {
				best, heard = seen, true
			}
			c.glances.CompareAndSwap(at, at+1) // whoever answers is asked first the next time
		}
		if heard {
			return best, nil
		}
		_ = pause(ctx, retryWait)
	}
	return best, ctx.Err()
}

// ask gives one voter the time to find out for itself that it is cut off, an election timeout and a
// bit: what it knows until then is still an answer.
func (c *Client) ask(ctx context.Context, name string, req []byte) (sight, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*c.engine.cfg.Pace.election())
	defer cancel()
	b, err := c.engine.cfg.Transport.Call(ctx, name, methodGlance, req)
	if err != nil {
		return sight{}, err
	}
	p := parser{b: b}
	return p.sight()
}

// answerGlance is asked by nodes without a replica. A standby answers as well as a voter, but none
// that has not seen its own seat yet: it may lack nearly all of the log.
func (e *Engine) answerGlance(ctx context.Context, _ transport.Peer, req []byte) ([]byte, error) {
	p := parser{b: req}
	s, q, err := p.glance(e.hash())
	if err != nil {
		return nil, err
	}
	v := e.member()
	if v == nil {
		return nil, errStopped
	}
	seen, err := v.glance(ctx, q, s)
	if err != nil {
		return nil, err
	}
	return appendSight(nil, seen), nil
}

// appendGlance writes hello | greatest age in ns | least revision | query.
func appendGlance(b []byte, hash [hashBytes]byte, s Staleness, q *machine.Query) []byte {
	b = appendHello(b, hash, nil)
	b = binary.AppendUvarint(b, uint64(s.MaxAge))
	b = binary.AppendUvarint(b, uint64(s.AtLeast))
	return machine.Append(b, q)
}

func (p *parser) glance(hash [hashBytes]byte) (s Staleness, q *machine.Query, err error) {
	if !p.hello(hash) {
		return s, nil, errMalformed
	}
	s = Staleness{MaxAge: time.Duration(p.number()), AtLeast: machine.Rev(p.number())}
	q = new(machine.Query)
	return s, q, errors.Join(p.err(), machine.Decode(p.b, q))
}

// appendSight writes 1 if it is too old, else 0 | age in ns | revision | result.
func appendSight(b []byte, s sight) []byte {
	b = append(b, 0)
	if s.old {
		b[len(b)-1] = 1
	}
	b = binary.AppendUvarint(b, uint64(s.age))
	b = binary.AppendUvarint(b, uint64(s.rev))
	return machine.Append(b, &s.result)
}

func (p *parser) sight() (s sight, err error) {
	old := p.fixed(1)
	s.age, s.rev = time.Duration(p.number()), machine.Rev(p.number())
	if p.bad {
		return s, errMalformed
	}
	s.old = old[0] != 0
	return s, machine.Decode(p.b, &s.result)
}

package gocronclatter

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/display"
)

// sameTick is how much later than the previous leader's last run a call still counts as the same
// tick. It is half the shortest period of a cron expression.
const sameTick = 500 * time.Millisecond

// errNoLeader marks a wait as failed. node.Run would take the observer's error alone for the end of a healthy stream.
var errNoLeader = errors.New("no leader became ready")

// Elector is a [gocron.Elector] that lets the leader of an election run the jobs. A new leader whose
// clock is behind skips the ticks that its predecessor has run, for [MaxSkew] at most.
type Elector struct {
	name  string
	store *kv.KV
	options

	term atomic.Pointer[term] // nil unless this node leads

	stop    context.CancelFunc
	stopped chan struct{}
	err     error // why the campaign ended; read after stopped
}

var _ gocron.Elector = (*Elector)(nil)

type term struct {
	leadership *election.Leadership
	lastRun    time.Time // of earlier leaders, by their clocks
	began      time.Time // lastRun expires MaxSkew later, as its record does
}

// NewElector campaigns in the election of that name until Close. It returns when some node is ready
// to run jobs, so that the first tick is not missed; ctx limits only that wait. The time of the last
// run is stored under the key name.
func NewElector(ctx context.Context, c Client, name string, opts ...Option) (*Elector, error) {
	campaign, stop := context.WithCancel(context.WithoutCancel(ctx))
	e := &Elector{name: name, store: c.KV(""), options: optionsOf(opts), stop: stop, stopped: make(chan struct{})}
	waiting, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	go func() {
		defer close(e.stopped)
		e.err = c.Election(name).Run(campaign, e.lead)
		abort(e.err)
	}()
	if err := awaitLeader(waiting, c.Election(name)); err != nil {
		e.Close()
		if ctx.Err() != nil {
			err = fmt.Errorf("%w: %w", errNoLeader, err)
		}
		return nil, fmt.Errorf("gocron elector %s: %w", display.Quote(name), err)
	}
	return e, nil
}

func awaitLeader(ctx context.Context, el *election.Election) error {
	for {
		for leader, err := range el.Observe(ctx) {
			if errors.Is(err, consensus.ErrCompacted) {
				break
			}
			if err != nil || (!leader.Vacant && len(leader.Value) > 0) {
				return err
			}
		}
	}
}

// lead serves one term. An error ends the campaign, so it returns one only if the term is still valid.
func (e *Elector) lead(ctx context.Context, l *election.Leadership) error {
	lastRun, err := decodeTick(e.store.Get(ctx, e.name))
	if err == nil {
		e.term.Store(&term{l, lastRun, time.Now()})
		defer e.term.Store(nil)
		err = l.Announce(ctx, []byte("ready"))
	}
	if err != nil && l.IsLeader() && ctx.Err() == nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// IsLeader returns nil if this node may run a tick. On the leader it records the time in the cluster,
// which also confirms the leadership. Elsewhere it does no I/O, and the error Is [ErrSkipped].
func (e *Elector) IsLeader(ctx context.Context) error {
	if err := e.admit(ctx, e.now()); err != nil {
		return fmt.Errorf("gocron elector %s: %w", display.Quote(e.name), err)
	}
	return nil
}

func (e *Elector) admit(ctx context.Context, now time.Time) error {
	select {
	case <-e.stopped:
		if e.err != nil {
			return e.err
		}
	default:
	}
	t := e.term.Load()
	if t == nil || !t.leadership.IsLeader() {
		return fmt.Errorf("%w: this node does not lead", ErrSkipped)
	}
	if now.Before(t.lastRun.Add(sameTick)) && time.Since(t.began) < MaxSkew+sameTick {
		return fmt.Errorf("%w: the previous leader has run this tick", ErrSkipped)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.leadership.Context(), cancel)()
	_, err := e.store.Put(ctx, e.name, encodeTick(now), kv.Guard(t.leadership), kv.TTL(MaxSkew))
	return err
}

// Close ends the campaign and resigns. Shut the scheduler down first: the next leader does not wait
// for jobs that are still running here.
func (e *Elector) Close() {
	e.stop()
	<-e.stopped
}

// Package gocronclatter makes gocron v2 schedulers on several nodes run each tick of a job once.
//
// With an [Elector], one node runs all jobs. With a [Locker], any node may run a tick, and no tick is
// missed while a crashed leader's lease runs out.
//
// Both identify a tick by the time of gocron's call on the scheduler's own clock, which is the same on
// all nodes even if their clocks differ, and record it in the cluster before the job starts. A tick that
// gocron does not delay therefore runs at most once: it is lost if its node crashes. For retries, use a
// schedule of package workqueue.
//
// A tick costs one write with an Elector. With a Locker it costs three writes, and two reads on each node.
//
// With an Elector, Job.RunNow runs only on the leader. At a change of leader, a delayed tick can run twice,
// a node whose clock is ahead misses the ticks that it has already passed, and one interval of a
// DurationJob may be shorter.
package gocronclatter

import (
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
)

// MaxSkew is the largest difference between clocks that the adapters tolerate. Records of ticks
// expire, so that a node whose clock was far ahead does not suppress the ticks of the others for good.
const MaxSkew = 5 * time.Minute

// ErrSkipped is the normal answer to a scheduler that must not run a tick. Any other error that
// reaches gocron.AfterLockError is a fault.
var ErrSkipped = errors.New("skipped")

// Client is the part of a *node.Node that the adapters use.
type Client interface {
	Mutex(name string) *lock.Mutex
	Election(name string) *election.Election
	KV(prefix string) *kv.KV
}

// Option is an option of [NewElector] and [NewLocker].
type Option func(*options)

type options struct{ now func() time.Time }

// WithClock sets the clock, for a scheduler that uses gocron.WithClock. The default is [time.Now].
func WithClock(now func() time.Time) Option {
	return func(o *options) {
		if now != nil {
			o.now = now
		}
	}
}

func optionsOf(opts []Option) options {
	o := options{now: time.Now}
	for _, opt := range opts {
		if opt != nil {
			opt(&o)
		}
	}
	return o
}

func encodeTick(t time.Time) []byte { return t.UTC().AppendFormat(nil, time.RFC3339Nano) }

// decodeTick takes the result of a Get. It returns the zero time if there is no record.
func decodeTick(e kv.Entry, err error) (time.Time, error) {
	if errors.Is(err, kv.ErrNotFound) {
		return time.Time{}, nil
	}
	if err != nil {
		return time.Time{}, err
	}
	t, err := time.Parse(time.RFC3339Nano, string(e.Value))
	if err != nil {
		return time.Time{}, fmt.Errorf("the key %q does not hold the time of a tick: choose another name, or delete the key if nothing else uses it", e.Key)
	}
	return t, nil
}

package api

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"iter"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
)

// repeatAfter is how long WatchLeader and WatchService stay idle before they repeat their value.
// Proxies commonly cut a stream after 60 s of silence. A repeat has no mark of its own, so a caller
// that keeps the last value needs no change.
const repeatAfter = 10 * time.Second

var errIdle = errors.New("the stream is idle")

// forward sends the values of a watch until it fails or ctx ends.
func forward[T, Res any](ctx context.Context, values iter.Seq2[T, error], convert func(T) *Res, send func(*Res) error) error {
	for v, err := range values {
		if err = cmp.Or(context.Cause(ctx), err); err == nil {
			err = send(convert(v))
		}
		if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// forwardLatest is forward for a watch that begins with the current value and may skip others. It
// begins again whenever it is idle, which repeats the value without keeping a copy for each stream.
func forwardLatest[T, Res any](ctx context.Context, watch func(context.Context) iter.Seq2[T, error], convert func(T) *Res, send func(*Res) error) error {
	for {
		round, cancel := context.WithCancelCause(ctx)
		idle := time.AfterFunc(repeatAfter, func() { cancel(errIdle) })
		idle.Stop() // the first value may take longer
		err := forward(round, watch(round), convert, func(res *Res) error {
			idle.Stop()
			defer idle.Reset(repeatAfter)
			return send(res)
		})
		idle.Stop()
		cancel(nil)
		if !errors.Is(err, errIdle) {
			return err
		}
	}
}

// forwardLeaders sends each change of leader, and repeats the last one while a quorum confirms it.
// A node that is cut off thus falls silent instead of vouching for an old leader.
func forwardLeaders(ctx context.Context, e *election.Election, send func(*pb.Leader) error) error {
	var observer sync.WaitGroup
	// Deferred before cancel, so that it runs after it: the observer stops only when ctx ends.
	defer observer.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	changes := make(chan *pb.Leader)
	observer.Go(func() {
		cancel(forward(ctx, e.Observe(ctx), leaderOf, func(l *pb.Leader) error {
			select {
			case changes <- l:
			case <-ctx.Done():
			}
			return nil
		}))
	})

	var last sentLeader
	var idle <-chan time.Time
	for {
		var next *pb.Leader
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case next = <-changes:
			last = sentLeader{next.Vacant, next.Node, next.Epoch, sha256.Sum256(next.Value)}
		case <-idle:
			next = last.confirm(ctx, e)
		}

		if next == nil {
			idle = time.After(time.Second)
			continue
		}

		if err := send(next); err != nil {
			return err
		}
		idle = time.After(repeatAfter)
	}
}

// sentLeader is what a stream remembers of its last message, whose value can have 64 KiB.
type sentLeader struct {
	vacant bool
	node   string
	epoch  uint64
	value  [sha256.Size]byte
}

// confirm returns the message again, or nil if there is no quorum or a change is on its way.
func (s sentLeader) confirm(ctx context.Context, e *election.Election) *pb.Leader {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	l, err := e.Leader(ctx)
	same := err == nil && !s.vacant && uint64(l.Epoch) == s.epoch && sha256.Sum256(l.Value) == s.value
	if !same && (!s.vacant || !errors.Is(err, election.ErrNoLeader)) {
		return nil
	}
	return &pb.Leader{Vacant: s.vacant, Node: s.node, Value: l.Value, Epoch: s.epoch}
}

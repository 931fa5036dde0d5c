package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Kinds of load.
const (
	loadLocks      = "locks"
	loadAsyncLocks = "async locks"
	loadHandovers  = "handovers"
	loadWrites     = "writes"
	loadReads      = "reads"
	loadMixed      = "mixed"
	loadOneQueue   = "one-queue"
	loadAllQueues  = "all-queues"
)

const sharedClients = 6 // in each process, for its writers and readers

var (
	keys  = numbered("k", 1024)
	value = make([]byte, 256)
)

// Share is the part of a load that one process runs.
type Share struct {
	Kind    string
	Callers []int // their numbers among all callers
	Of      int   // callers in all processes
}

// Hold is the time for which a caller had the contended lock, in Unix nanoseconds.
type Hold struct {
	Caller   int
	From, To int64
}

// preparedLoad is a share whose clients are open.
type preparedLoad struct {
	Share
	op operation

	mu    sync.Mutex // guards holds
	holds []Hold
}

// Prepare has each caller make one call, because some clients open their connections and sessions on first use.
func (a *app) Prepare(s Share, _ *None) error {
	if err := a.prepare(s); err != nil {
		return err
	}
	op := a.load.op
	if s.Kind == loadHandovers { // a contended lock that polls would take seconds to serve all
		var err error
		if op, err = a.lockOperation(Share{loadLocks, s.Callers, s.Of}); err != nil {
			return err
		}
	}
	return parallel(len(s.Callers), len(s.Callers), func(caller int) error { return op(a.ctx, caller, 0) })
}

// prepare opens the clients and writes the keys that a load needs.
func (a *app) prepare(s Share) (err error) {
	l := &a.load
	l.Share, l.holds = s, nil
	if s.Kind == loadOneQueue || s.Kind == loadAllQueues {
		l.op = a.submitOperation(s)
		return nil
	}

	if s.Kind != loadWrites && s.Kind != loadReads {
		l.op, err = a.lockOperation(s)
		return err
	}

	if err := a.open(a.ctx, sharedClients); err != nil {
		return err
	}

	if s.Kind == loadWrites {
		l.op = func(ctx context.Context, caller, i int) error {
			return a.clients[caller%sharedClients].put(ctx, keys[(s.Callers[caller]+i*s.Of)%len(keys)], value)
		}
		return nil
	}

	keys := keys[:64]
	l.op = func(ctx context.Context, caller, i int) error {
		got, err := a.clients[caller%sharedClients].get(ctx, keys[(s.Callers[caller]+i)%len(keys)])
		if err == nil && len(got) != len(value) {
			err = fmt.Errorf("read %d bytes of a value of %d", len(got), len(value))
		}
		return err
	}

	return parallel(len(keys), 16, func(i int) error { return a.clients[0].put(a.ctx, keys[i], value) })
}

// lockOperation gives each caller a client, and so a session, of its own.
func (a *app) lockOperation(s Share) (operation, error) {
	if err := a.open(a.ctx, len(s.Callers)); err != nil {
		return nil, err
	}

	lockers := make([]locker, len(s.Callers))
	for i := range lockers {
		var ok bool
		if lockers[i], ok = a.clients[i].(locker); !ok {
			return nil, errors.New("the system has no locks")
		}

		// The peers' lock clients have no such option, and wait.
		if c, ok := lockers[i].(*clatterClient); ok && s.Kind == loadAsyncLocks {
			lockers[i] = asyncLocker{c}
		}
	}

	return func(ctx context.Context, caller, _ int) error {
		name := keys[s.Callers[caller]]
		if s.Kind == loadHandovers {
			name = "contended"
		}
		unlock, err := lockers[caller].lock(ctx, name)
		if err != nil {
			return err
		}

		switch s.Kind {
		case loadHandovers:
			a.load.noteHold(s.Callers[caller])
		case loadMixed:
			err = a.clients[caller].put(ctx, name, value)
			_, readErr := a.clients[caller].get(ctx, name)
			return errors.Join(err, readErr, unlock(ctx))
		}
		return unlock(ctx)
	}, nil
}

func (l *preparedLoad) noteHold(caller int) {
	from := time.Now().UnixNano()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holds = append(l.holds, Hold{caller, from, time.Now().UnixNano()})
}

// Run runs the prepared load.
func (a *app) Run(w Window, t *Tally) (err error) {
	*t, err = w.run(a.ctx, len(a.load.Callers), a.load.op)
	t.Holds = a.load.holds
	return err
}

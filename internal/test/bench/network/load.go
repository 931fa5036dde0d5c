package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
)

const (
	defaultTimeout = 5 * time.Second
	defaultSize    = 256
)

// op is what a load does. Unless its comment says otherwise, a sample is one call.
type op int

const (
	opPut    op = iota
	opGet       // of the keys that opPut has written under the same name
	opLock      // takes a free lock, and releases it outside the sample
	opSubmit    // of a durable task
	opHold      // holds the lock that has the load's name; a sample is one hold, and fails if the lease is lost
	opStart     // handles tasks; a sample lasts from the submit to the start
	opWork      // handles tasks; a sample is one handler
	opArrive    // starts a write after each Pause, whether or not earlier ones have ended
)

// load is a series of calls.
type load struct {
	Name    string // of its samples, and of its keys or its lock
	Queue   string // of opSubmit, opStart and opWork
	Op      op
	Callers int           // or workers; by default 1
	Count   int           // of each caller's calls; by default there is no limit
	Size    int           // of a value or a task
	Pause   time.Duration // the mean before each call
	Hold    time.Duration // of a lock or a task
	Timeout time.Duration // of a call
}

// job is a running load.
type job struct {
	load
	system system

	mu      sync.Mutex
	samples samples
}

func (j *job) note(began time.Time, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.samples = append(j.samples, sample{Began: began, Ended: time.Now(), Failed: err != nil})
}

// run returns when ctx has ended, or the callers have made their calls.
func (j *job) run(ctx context.Context) {
	var callers sync.WaitGroup
	defer callers.Wait()

	switch j.Op {
	case opStart, opWork:
		// A failure shows as tasks that are not handled.
		_ = j.system.work(ctx, j.Queue, max(j.Callers, 1), j.handle)
	case opArrive:
		const keys = 100
		for i, began := 0, time.Now(); ctx.Err() == nil; i++ {
			callers.Go(func() { j.call(ctx, i%keys) })
			wait.Sleep(ctx, time.Until(began.Add(time.Duration(i+1)*j.Pause)))
		}
	default:
		for caller := range max(j.Callers, 1) {
			callers.Go(func() { j.repeat(ctx, caller) })
		}
	}
}

func (j *job) handle(payload []byte) {
	began := time.Now()
	if j.Op == opStart {
		began = time.Unix(0, int64(binary.BigEndian.Uint64(payload)))
	}
	time.Sleep(j.Hold)
	j.note(began, nil)
}

func (j *job) repeat(ctx context.Context, caller int) {
	for i := 0; (j.Count == 0 || i < j.Count) && ctx.Err() == nil; i++ {
		wait.Sleep(ctx, mathrand.N(2*j.Pause+1))
		if j.Op == opHold {
			j.hold(ctx)
		} else {
			j.call(ctx, caller)
		}
	}
}

// call makes one call, and notes it unless the end of the load has interrupted it.
func (j *job) call(ctx context.Context, caller int) {
	key, value := fmt.Sprint(j.Name, "/", caller), make([]byte, cmp.Or(j.Size, defaultSize))
	rand.Read(value) // so that compression gains nothing

	call, cancel := context.WithTimeout(ctx, cmp.Or(j.Timeout, defaultTimeout))
	defer cancel()
	began := time.Now()
	binary.BigEndian.PutUint64(value, uint64(began.UnixNano()))

	var err error
	switch j.Op {
	case opGet:
		err = j.system.get(call, key)
	case opSubmit:
		err = j.system.submit(call, j.Queue, value)
	case opLock:
		var l lease
		if l, err = j.system.lock(call, key); err == nil {
			defer release(l)
		}
	default:
		err = j.system.put(call, key, value)
	}
	if ctx.Err() == nil {
		j.note(began, err)
	}
}

func (j *job) hold(ctx context.Context) {
	l, err := j.system.lock(ctx, j.Name)
	if err != nil {
		if ctx.Err() == nil {
			j.note(time.Now(), err)
		}
		return
	}
	defer release(l)

	began := time.Now()
	select {
	case <-l.lost:
		err = errors.New("the lease is lost")
	case <-time.After(j.Hold):
	case <-ctx.Done():
	}
	j.note(began, err)
}

func release(l lease) {
	ctx, cancel := context.WithTimeout(context.Background(), defaultTimeout)
	defer cancel()
	_ = l.unlock(ctx) // a lock that stays taken shows in the next sample
}

//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
	"github.com/clatter-go/clatter/workqueue"
)

var sequence atomic.Uint64

func now() time.Duration { return event.Clock() - *epoch }

// period numbers the periods of length d. Processes use it to meet on the same name.
func period(d time.Duration) int64 { return int64(now() / d) }

// unique returns a string that no process has returned before.
func unique() string { return fmt.Sprintf("%s/%d", *proc, sequence.Add(1)) }

// record completes e and writes it without buffering, so that SIGKILL loses nothing that was recorded.
func record(e event.Event) event.Event {
	if e.Seq == 0 {
		e.Seq = sequence.Add(1)
	}
	e.Proc, e.End = *proc, now()
	e.Start, e.Result = cmp.Or(e.Start, e.End), cmp.Or(e.Result, event.OK)
	if _, err := fmt.Println(e); err != nil {
		log.Fatalf("write the history: %v", err)
	}
	return e
}

// begin announces a call that may have an effect. Its outcome is unknown until finish records it.
func begin(e event.Event) event.Event {
	e.Result = event.Unknown
	return record(e)
}

// finish records a call that has returned err.
func finish(e event.Event, err error) {
	e.Result = resultOf(err)
	if err != nil {
		e.Err = err.Error()
	}
	record(e)
}

func resultOf(err error) event.Result {
	switch {
	case errors.Is(err, twophase.ErrAborted): // first, because it wraps its cause
		return event.Refused
	case err == nil, errors.Is(err, twophase.ErrPending):
		return event.OK
	case errors.Is(err, consensus.ErrUnknown):
		return event.Unknown
	}
	for _, refusal := range []error{kv.ErrConflict, kv.ErrNotFound, workqueue.ErrDuplicate, lock.ErrStaleToken, limit.ErrLimited} {
		if errors.Is(err, refusal) {
			return event.Refused
		}
	}
	return event.NoEffect
}

// fail records an error that fails the test.
func fail(what string, err error) {
	record(event.Event{Kind: event.Failure, Err: fmt.Sprintf("%s: %v", what, err)})
}

package main

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"time"
)

// lastWriteWait is how long an interrupted command waits for its reader to take a write.
const lastWriteWait = 2 * time.Second

// stoppableWriter is a standard stream whose reader cannot keep an interrupted command alive by leaving its pipe full.
type stoppableWriter struct {
	stream    io.Writer
	ctx       context.Context
	abandoned atomic.Int32 // writes that were given up, and are still blocked
}

// Write fails with the cause of the context if that has ended and the stream is blocked.
func (w *stoppableWriter) Write(p []byte) (int, error) {
	if w.abandoned.Load() > 0 {
		return 0, context.Cause(w.ctx)
	}

	var n int
	var err error
	data, written := bytes.Clone(p), make(chan struct{})
	go func() { // a write cannot be cancelled; it ends with the process
		defer close(written)
		n, err = w.stream.Write(data)
	}()

	select {
	case <-written:
		return n, err
	case <-w.ctx.Done():
	}

	select {
	case <-written:
		return n, err
	case <-time.After(lastWriteWait):
	}

	w.abandoned.Add(1)
	go func() {
		<-written
		w.abandoned.Add(-1)
	}()
	return 0, context.Cause(w.ctx)
}

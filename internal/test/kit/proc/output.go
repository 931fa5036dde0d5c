package proc

import (
	"strings"
	"sync"
)

// Output collects a stream. It may be read while the process writes to it.
type Output struct {
	mu   sync.Mutex
	text strings.Builder
	next chan struct{} // closed by the next write; nil if nobody has asked for it
}

// Write appends b.
func (o *Output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.next != nil {
		close(o.next)
		o.next = nil
	}
	return o.text.Write(b)
}

// String returns everything written so far.
func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// Count returns how often s has been written.
func (o *Output) Count(s string) int { return strings.Count(o.String(), s) }

// written returns a channel that the next write closes.
func (o *Output) written() <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.next == nil {
		o.next = make(chan struct{})
	}
	return o.next
}

// tail returns the end of the output for a report. The limit leaves room for a node's goroutine stacks.
func (o *Output) tail() string {
	const limit = 256 << 10
	text := o.String()
	if len(text) > limit {
		return "[...]" + text[len(text)-limit:]
	}
	return text
}

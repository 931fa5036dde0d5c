// Package logtest collects log output in tests.
package logtest

import (
	"strings"
	"sync"
)

// Buffer is an io.Writer that a test may read while other goroutines write to it. The zero value
// is empty.
type Buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write appends p.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// String returns everything written so far.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Count returns how often s has been written.
func (b *Buffer) Count(s string) int { return strings.Count(b.String(), s) }

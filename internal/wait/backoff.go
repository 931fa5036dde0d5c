package wait

import (
	"cmp"
	"context"
	"time"
)

// Backoff yields the pauses between retries: First, and then twice the last one, up to Max. It adds
// no jitter, and is not safe for concurrent use.
type Backoff struct {
	First, Max time.Duration

	next time.Duration // 0 stands for First
}

// Peek returns the pause that Next would return.
func (b *Backoff) Peek() time.Duration { return cmp.Or(b.next, b.First) }

// Next returns a pause and doubles the following one.
func (b *Backoff) Next() time.Duration {
	pause := b.Peek()
	b.next = min(2*pause, b.Max)
	return pause
}

// Reset makes First the next pause.
func (b *Backoff) Reset() { b.next = 0 }

// Sleep waits for the next pause, and reports whether ctx is still live.
func (b *Backoff) Sleep(ctx context.Context) bool { return Sleep(ctx, b.Next()) }

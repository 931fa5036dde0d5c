package archive

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/node/internal/backupfile"
)

// maxAttempts is how many attempts of one call may run at the same time.
const maxAttempts = 3

// hedge is the patience for one kind of call that is safe to make twice.
//
// A store may be slow without showing progress, for example while it syncs a file. So an attempt that
// has stalled is not cancelled: another one starts beside it, and the first to succeed counts.
type hedge struct {
	usual atomic.Int64 // the longest pause of the last attempt that succeeded, as a time.Duration
}

// progress measures the pauses of one attempt.
type progress struct {
	mu      sync.Mutex
	last    time.Time
	longest time.Duration
}

// advance records progress, and returns the longest pause so far.
func (p *progress) advance() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.longest, p.last = max(p.longest, time.Since(p.last)), time.Now()
	return p.longest
}

func (p *progress) pause() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.last)
}

// run calls attempt, and calls it again whenever the latest call has made no progress for stall, or for
// longer if this store usually pauses. attempt must return when its context ends.
func (h *hedge) run(ctx context.Context, stall time.Duration, attempt func(context.Context, *progress) error) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	stall = max(stall, time.Duration(h.usual.Load())*3/2)
	results := make(chan error, maxAttempts)
	start := func() *progress {
		p := &progress{last: time.Now()}
		wg.Go(func() {
			err := attempt(ctx, p)
			if err == nil {
				h.usual.Store(int64(p.advance()))
			}
			results <- err
		})
		return p
	}

	latest := start()
	timer := time.NewTimer(stall)
	defer timer.Stop()

	for started, running := 1, 1; ; {
		select {
		case err := <-results:
			running--
			// A failure is final only if no other attempt can still succeed.
			if err == nil || running == 0 {
				return err
			}
		case <-timer.C:
			if latest.pause() >= stall {
				latest, started, running = start(), started+1, running+1
			}
			if started < maxAttempts {
				timer.Reset(stall - latest.pause())
			}
		}
	}
}

// watchedFile is an upload whose reads count as progress.
type watchedFile struct {
	file     io.ReaderAt
	progress *progress
}

func (w watchedFile) ReadAt(b []byte, offset int64) (int, error) {
	w.progress.advance()
	return w.file.ReadAt(b, offset)
}

// download gives a writer each byte of an object once, from whichever attempt has it first. An object
// that fits in one block comes from a single attempt, so it may be replaced meanwhile. Larger ones never change.
type download struct {
	mu      sync.Mutex
	to      io.Writer // nil once the download has ended
	written int64
}

// copy reads r to its end.
func (d *download) copy(r io.Reader, limit int64, p *progress) error {
	block := make([]byte, min(limit+1, backupfile.BlockBytes))
	r = io.LimitReader(r, limit)
	for offset, filled := int64(0), 0; ; {
		n, err := r.Read(block[filled:])
		filled += n
		if n > 0 {
			p.advance()
		}
		last := errors.Is(err, io.EOF)
		if err != nil && !last {
			return err
		}
		if filled < len(block) && !last {
			continue
		}
		if err := d.deliver(block[:filled], offset, last); err != nil || last {
			return err
		}
		offset, filled = offset+int64(filled), 0
	}
}

func (d *download) deliver(block []byte, offset int64, last bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.to == nil {
		return nil
	}
	if known := d.written - offset; known < int64(len(block)) {
		n, err := d.to.Write(block[known:])
		d.written += int64(n)
		if err != nil {
			return err
		}
	}
	if last {
		d.to = nil
	}
	return nil
}

// end keeps abandoned attempts away from the writer.
func (d *download) end() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.to = nil
}

package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/archive/spool"
	"github.com/clatter-go/clatter/node/internal/backupfile"
)

// verifyEvery is the time between two backups that a process decodes. Decoding discards payloads and long values,
// but a state of small records takes its own size again, so the others are only read back and compared.
const verifyEvery = time.Hour

// collectAbove is the size of a backup after which garbage is collected. A collection that has run during
// the backup has counted it as live, and would let the heap grow by twice its size before the next one.
const collectAbove = 32 << 20

var errUndecodable = errors.New("this build cannot decode a backup that it has just written")

// saved is a backup that is in the store, with the bytes that the store has returned for it. The zero value is none.
type saved struct {
	file
	data *spool.File
}

// verify decodes a backup as a restore would, unless this process has decoded one within verifyEvery.
// It closes b.data.
//
// A backup that fails is kept, because its bytes may be whole and readable by a corrected build. It
// replaces the previous one that failed, so that the store does not fill up while nothing is pruned.
func (a *Archiver) verify(ctx context.Context, b saved) error {
	before := a.known()
	if b.data == nil {
		return nil
	}

	used := b.data.Size()
	defer func() {
		b.data.Close()
		if used >= collectAbove {
			runtime.GC()
		}
	}()

	if before.verified.name != "" && time.Since(before.verifiedAt) < verifyEvery {
		return nil
	}

	memory, err := a.check(ctx, b.data)
	used = max(used, memory)
	switch {
	case err == nil:
		a.update(func(s *state) { s.verified, s.verifiedAt, s.undecodable = b.file, time.Now(), file{} })
		return nil
	case ctx.Err() != nil: // the backup is saved, and merely not verified
		return nil
	case errors.Is(err, spool.ErrUnreadable):
		return fmt.Errorf("the backup %s was saved, but not verified: %w", a.folder.path(b.name), err)
	}

	a.update(func(s *state) { s.undecodable = b.file })
	if last := before.undecodable.name; last != "" && last != b.name {
		if err := a.folder.delete(ctx, last); err != nil {
			a.cfg.Logger.Warn("backups: an expired file was not deleted", "err", display.Error(err))
		}
	}
	return fmt.Errorf("%w (%s): %w; keep the nodes running and keep all backups, and report this bug in clatter", errUndecodable, a.folder.path(b.name), err)
}

// check decodes data, and returns the estimated memory of its state.
func (a *Archiver) check(ctx context.Context, data *spool.File) (int64, error) {
	plain, err := Decrypt(contextReader{ctx, data.Drain()}, a.cfg.Keys)
	if err != nil {
		return 0, err
	}
	head, memory, err := backupfile.Verify(plain)
	return memory, a.unusable(head, err)
}

// contextReader fails once its context has ended.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c contextReader) Read(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(b)
}

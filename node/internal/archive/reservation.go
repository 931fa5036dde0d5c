package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/node/backup"
)

// In a store with conditional writes, a group reserves a generation before it writes the claim for it. The
// name of a reservation depends on the generation alone, so only one group gets it.

var reservationForm = regexp.MustCompile(`^\.(\d{8})(?:-[0-9a-f]+)?\.generation$`)

func reservationName(generation uint64) string { return fmt.Sprintf(".%08d.generation", generation) }

// parseReservation returns the generation that a file reserves, if it is a reservation.
func parseReservation(name string) (generation uint64, ok bool) {
	parts := reservationForm.FindStringSubmatch(name)
	if parts == nil {
		return 0, false
	}
	generation, err := strconv.ParseUint(parts[1], 10, 64)
	return generation, err == nil
}

// maxReserveFailures is how many conditional writes may fail in a row before the store is taken to lack them.
const maxReserveFailures = 2

// reservations is what a node remembers from one attempt to take a generation to the next.
type reservations struct {
	mu       sync.Mutex
	seen     map[uint64]time.Time // when this node first saw each generation reserved
	failures int
}

// age records that generation is reserved, and returns how long this node has known that.
func (r *reservations) age(generation uint64) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.seen == nil {
		r.seen = map[uint64]time.Time{}
	}
	if _, known := r.seen[generation]; !known {
		r.seen[generation] = time.Now()
	}
	return time.Since(r.seen[generation])
}

// count records the outcome of a conditional write, and returns the failures in a row.
func (r *reservations) count(failed bool) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures++
	if !failed {
		r.failures = 0
	}
	return r.failures
}

// reserve returns the generation that g may claim, which is first or a later one. It passes over the
// reservations of groups that have not written their claims within forming.ClaimSilence.
func (a *Archiver) reserve(ctx context.Context, c catalog, g forming.Group, first uint64) (uint64, error) {
	for _, f := range c.reservations {
		a.reservations.age(f.generation) // so that the waits for several of them overlap
	}
	holder := fmt.Appendf(nil, `{"cluster":"%016x","epoch":"%d"}`+"\n", g.Cluster, g.Epoch)
	for generation := first; ; generation++ {
		name := reservationName(generation)
		err := a.folder.putIfAbsent(ctx, name, holder)
		taken := errors.Is(err, fs.ErrExist)
		switch failures := a.reservations.count(err != nil && !taken); {
		case err == nil, errors.Is(err, errors.ErrUnsupported):
			return generation, nil
		case failures > maxReserveFailures: // the check of the claims still keeps two groups apart
			a.cfg.Logger.Warn("backups: conditional writes keep failing, so the generation is claimed without one", "err", display.Error(err))
			return generation, nil
		case !taken:
			return 0, err
		}
		var stored bytes.Buffer
		if a.folder.read(ctx, name, maxClaim, &stored) == nil && bytes.Equal(stored.Bytes(), holder) {
			return generation, nil
		}
		if a.reservations.age(generation) < forming.ClaimSilence {
			return 0, fmt.Errorf("another cluster of the same name has reserved the next generation (%s); "+
				"this one goes on by itself if that one does not start within %v",
				a.folder.path(name), forming.ClaimSilence)
		}
	}
}

// mark makes sure that no other group of the cluster claims the same generation as g, which has re-formed. Their
// claims would have the same name, so neither could find the other's. Each therefore first writes an object
// whose name has its epoch, and then looks for others. This needs no conditional writes.
func (a *Archiver) mark(ctx context.Context, g forming.Group, generation uint64) error {
	name := fmt.Sprintf(".%08d-%x.generation", generation, g.Epoch)
	if err := a.folder.put(ctx, name, strings.NewReader("\n"), 1); err != nil {
		return err
	}
	c, err := a.folder.list(ctx)
	if slices.ContainsFunc(c.reservations, func(f file) bool { return f.generation == generation && isMark(f) && f.name != name }) {
		return errRace
	}
	return err
}

func isMark(f file) bool { return f.name != reservationName(f.generation) }

// lastMarked returns the highest generation that a re-formed group has marked, or 0.
func (c catalog) lastMarked() (generation uint64) {
	for _, f := range c.reservations {
		if isMark(f) {
			generation = max(generation, f.generation)
		}
	}
	return generation
}

// putIfAbsent writes an object that must not exist. Its errors are those of backup.ConditionalStore.
func (f *folder) putIfAbsent(ctx context.Context, name string, data []byte) error {
	store, ok := f.store.(backup.ConditionalStore)
	if !ok {
		return errors.ErrUnsupported
	}
	return f.call(ctx, "create "+f.path(name), 0, func(ctx context.Context) error {
		return store.PutIfAbsent(ctx, f.path(name), bytes.NewReader(data), int64(len(data)))
	})
}

// reservationsBefore returns the reservations of earlier generations.
func (c catalog) reservationsBefore(generation uint64) (old []file) {
	for _, f := range c.reservations {
		if f.generation < generation {
			old = append(old, f)
		}
	}
	return old
}

// claimedSince reports whether an owner other than own has claimed a generation above all in before. It may
// be below that of own, if own has passed over the reservation of a group that was only slow.
func (c catalog) claimedSince(before catalog, own owner) bool {
	return slices.ContainsFunc(c.claims, func(f file) bool { return f.owner != own && f.generation > before.generation() })
}

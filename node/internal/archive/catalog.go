package archive

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/node/backup"
)

// owner is a cluster that has used the folder. Each takes a higher generation than those before it.
type owner struct{ generation, cluster uint64 }

func (o owner) String() string    { return fmt.Sprintf("%08d-%016x", o.generation, o.cluster) }
func (o owner) claimName() string { return o.String() + ".claim" }

const timeLayout = "20060102T150405Z"

// backupName sorts by generation and log index, so that no clock decides which backup is the newest.
// Several nodes may save the same state at once, and each reads back its own bytes, so their names differ.
func (o owner) backupName(index uint64, taken time.Time, node string) string {
	return fmt.Sprintf("%v-%016d-%s-%08x.backup", o, index, taken.UTC().Format(timeLayout), crc32.ChecksumIEEE([]byte(node)))
}

var nameForm = regexp.MustCompile(`^(\d{8})-([0-9a-f]{16})(?:\.claim|-(\d{16})-(\d{8}T\d{6}Z)(?:-[0-9a-f]{8})?\.backup)$`)

// file is a claim or a backup.
type file struct {
	owner
	name  string
	size  int64
	index uint64
	taken time.Time
}

// catalog is the content of a cluster's folder. Files are sorted, the newest first.
type catalog struct {
	claims, backups []file
	unknown         []string // never restored or deleted
	reservations    []file   // only names and generations
}

func newCatalog(objects []backup.Object) (c catalog) {
	for _, o := range slices.SortedFunc(slices.Values(objects), func(a, b backup.Object) int { return cmp.Compare(b.Name, a.Name) }) {
		f := file{name: path.Base(o.Name), size: o.Size}
		parts := nameForm.FindStringSubmatch(f.name)
		if parts == nil {
			if generation, ok := parseReservation(f.name); ok {
				f.generation = generation
				c.reservations = append(c.reservations, f)
			} else if !strings.HasPrefix(f.name, ".") {
				c.unknown = append(c.unknown, f.name)
			}
			continue
		}
		// The form admits only numbers that fit. An impossible date counts as very old.
		f.generation, _ = strconv.ParseUint(parts[1], 10, 64)
		f.cluster, _ = strconv.ParseUint(parts[2], 16, 64)
		if parts[3] == "" {
			c.claims = append(c.claims, f)
			continue
		}
		f.index, _ = strconv.ParseUint(parts[3], 10, 64)
		f.taken, _ = time.Parse(timeLayout, parts[4])
		c.backups = append(c.backups, f)
	}
	return c
}

// latest returns the last generation of a cluster, and the last of all others. Either may be zero.
func (c catalog) latest(cluster uint64) (own, other owner) {
	for _, f := range slices.Concat(c.claims, c.backups) {
		last := &other
		if f.cluster == cluster {
			last = &own
		}
		if f.generation > last.generation {
			*last = f.owner
		}
	}
	return own, other
}

// generation returns the highest one of any cluster, or 0.
func (c catalog) generation() uint64 {
	_, last := c.latest(0)
	return last.generation
}

func (c catalog) claimedBy(o owner) bool {
	return slices.ContainsFunc(c.claims, func(f file) bool { return f.owner == o })
}

// newest returns the last backup of any cluster, or a zero file.
func (c catalog) newest() file {
	if len(c.backups) == 0 {
		return file{}
	}
	return c.backups[0]
}

// conflictFile returns the name of a state that was saved aside, or "".
func (c catalog) conflictFile() string {
	for _, name := range c.unknown {
		if strings.HasPrefix(name, "conflict-") {
			return name
		}
	}
	return ""
}

// expired returns the backups that keep does not select. backups has the newest first.
func expired(backups []file, keep backup.Retention) (old []file) {
	hours, days := map[int64]bool{}, map[int64]bool{}
	selects := func(seen map[int64]bool, period int64, limit int) bool {
		if seen[period] || len(seen) >= limit {
			return false
		}
		seen[period] = true
		return true
	}
	for i, f := range backups {
		hour := f.taken.Unix() / 3600
		hourly, daily := selects(hours, hour, keep.Hourly), selects(days, hour/24, keep.Daily)
		if i >= max(keep.Last, 1) && !hourly && !daily {
			old = append(old, f)
		}
	}
	return old
}

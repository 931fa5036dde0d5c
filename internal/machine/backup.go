package machine

import (
	"fmt"
	"iter"
	"math"
	"slices"
)

// A backup is a state whose sessions have all ended. It comes into another cluster, or back
// into its own, through the log: in pieces, because an entry is short, and with the last one
// the machine takes it over, so that all replicas do so at the same entry. What it replaces
// and what it leaves is said in restore.go.

// Restore brings one piece of a backup, as [Pieces] makes them. Its answer is OK, and after
// the last piece the state is that of the backup. Conflict: the piece does not follow what
// came before, since another restore has begun. Invalid: the whole is no backup, Body says
// why. After those two nothing of it is left and nothing has changed.
type Restore struct {
	Sum  uint64 // of the whole backup, which it also names
	Size uint64 // bytes of the whole
	At   uint64 // how many of them were brought before: 0 drops what another restore has brought
	Data []byte
}

func (m *Restore) fields(k *coder) {
	k.u64(&m.Sum)
	k.u64(&m.Size)
	k.u64(&m.At)
	k.bytes(&m.Data)
}

// pieceBytes lets a piece share its entry with the commands of others.
const pieceBytes = 128 << 10

// Pieces are the commands that bring a backup in. Each is sent when the one before it was
// answered, all under one session.
func Pieces(backup []byte) iter.Seq[*Restore] {
	return func(yield func(*Restore) bool) {
		piece := Restore{Sum: mixBytes(0, backup), Size: uint64(len(backup))}
		for data := range slices.Chunk(backup, pieceBytes) {
			piece.Data = data
			if !yield(&piece) {
				return
			}
			piece.At += uint64(len(data))
		}
	}
}

// Backup makes a backup of what [Machine.Encode] returned. Whatever hung on sessions is free
// in it, and tasks that were running are ready again, as if handed back: the attempt does
// not count. The backup has the cluster version of the state. It fails for bytes that are no
// state, or one that breaks an invariant.
func Backup(state []byte) ([]byte, error) {
	m, err := decoded(state, nil)
	if err != nil {
		return nil, fmt.Errorf("machine: backup: %w", err)
	}
	return m.IntoBackup()
}

// IntoBackup is [Backup] of a decoded state. It changes m, which must not be used any more.
func (m *Machine) IntoBackup() ([]byte, error) {
	a := &apply{m: m, index: m.applied, clock: m.clock, wall: m.wall, out: &Outcome{}}
	m.tasks.undeclareAll(a) // the backup keeps the settings in force
	m.sessions.due(a)
	for _, id := range sortedKeys(m.sessions.byID) {
		m.sessions.end(a, m.sessions.byID[id], false)
		// Nobody is there to hear them, and those of all sessions would only take memory.
		a.out.Events = a.out.Events[:0]
	}
	m.tasks.settle(a)
	m.locks.due(&apply{m: m, clock: 1<<64 - 1, out: a.out}) // lock delays are all that is left
	m.limits.fill()
	m.history.restart(m.rev)
	if err := m.Check(); err != nil {
		return nil, fmt.Errorf("machine: backup: %w", err)
	}
	return m.Encode(), nil
}

// clocks moves the times of a backup to the clock of the cluster that reads it: what was to
// be in an hour is in an hour.
type clocks struct {
	then, now uint64
	keepReal  bool // real times are not moved: see inheritRealTime
}

// from learns the clock of the backup and puts the present one in its place.
func (c *clocks) from(clock *uint64) {
	if c != nil {
		c.then, *clock = *clock, c.now
	}
}

// instant codes a cluster time that a backup brings along; 0 is none.
func (c *coder) instant(v *uint64) {
	c.u64(v)
	switch m := c.moved; {
	case !c.reading || m == nil || *v == 0:
	case *v >= m.then:
		*v = m.now + min(*v-m.then, math.MaxUint64-m.now)
	default: // what was longer ago than this cluster exists was at its beginning
		ago := m.then - *v
		*v = max(m.now, ago+1) - ago
	}
}

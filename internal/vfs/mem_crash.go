package vfs

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
)

// memDir is the names of one directory: those that everybody sees, those that would survive, and
// how the one became the other. When WriteFile has replaced a file and the power goes before
// SyncDir, there are two changes:
//
//	names     state is the new file
//	safe      state is the old file
//	changes   name.tmp is made; name.tmp becomes state
//
// Each of the two may survive without the other, so that there are four outcomes. In all of them
// state is one of the files.
type memDir struct {
	names   map[string]*inode
	safe    map[string]*inode
	changes []change

	volatile bool // it has only names
}

// change alters the names of a directory, as a whole or not at all, also where the change
// before it was lost.
type change func(names map[string]*inode)

func link(name string, ino *inode) change {
	return func(names map[string]*inode) { names[name] = ino }
}

func unlink(name string) change {
	return func(names map[string]*inode) { delete(names, name) }
}

// rename moves a file, whatever else had its old name before: a name that was removed in
// between and is back after a loss of power is not what was renamed.
func rename(from, to string, ino *inode) change {
	return func(names map[string]*inode) {
		if names[from] == ino {
			delete(names, from)
		}
		names[to] = ino
	}
}

func newMemDir(volatile bool) *memDir {
	return &memDir{names: map[string]*inode{}, safe: map[string]*inode{}, volatile: volatile}
}

// change keeps what it does: a loss of power plays any part of the changes again on the safe names.
func (d *memDir) change(c change) {
	if c(d.names); !d.volatile {
		d.changes = append(d.changes, c)
	}
}

func (d *memDir) sync() {
	if !d.volatile {
		d.safe, d.changes = maps.Clone(d.names), nil
	}
}

// Crash is a loss of power that takes everything that was not synced. Files opened
// before return [ErrPowerLost] from now on, locks are free, the disk serves again.
func (m *Mem) Crash() { m.crash(func() bool { return false }) }

// Tear is a loss of power in the middle of things: each sector and each change of a
// name that was not synced survives or is lost as rng says.
func (m *Mem) Tear(rng *rand.Rand) { m.crash(func() bool { return rng.IntN(2) == 0 }) }

// crash decides for each change of a name and each sector whether it survives, always in
// the same order. Directories are durable from the start, as MkdirAll says.
func (m *Mem) crash(survives func() bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.life++
	m.halt = math.MaxUint64
	clear(m.locks)
	done := map[*inode]bool{}
	for _, path := range slices.Sorted(maps.Keys(m.dirs)) { // sorted: one rng, one outcome
		d := m.dirs[path]
		for _, c := range d.changes {
			if survives() {
				c(d.safe)
			}
		}
		d.names, d.changes = maps.Clone(d.safe), nil
		for _, name := range slices.Sorted(maps.Keys(d.names)) {
			if ino := d.names[name]; !done[ino] {
				done[ino] = true
				ino.crash(survives)
			}
		}
	}
}

// crash brings back what is durable. A size that was not synced survives only with a
// sector beyond the old one.
func (i *inode) crash(survives func() bool) {
	for _, s := range slices.Sorted(maps.Keys(i.dirty)) {
		if survives() {
			i.keep(s)
		}
	}
	clear(i.dirty)
	clear(i.failed)
	i.size, i.bytes = i.safeSize, slices.Clone(i.safe)
}

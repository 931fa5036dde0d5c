package wal

import (
	"slices"
	"sync"

	"go.etcd.io/raft/v3/raftpb"
)

// Aside is a Log whose old entries are read beside the caller, for a leader with followers that
// lag. Raft asks for entries in the middle of its work, and a leader that waits there for its disk
// is deposed.
//
//	a follower lacks entry 7, which is on disk only
//	Entries(7, ...)     nothing yet; 7 and what follows it are read
//	the follower's next word, a heartbeat later at most
//	Entries(7, ...)     the first of them, from memory
//
// To raft an answer without entries is one that has no room for more. All methods are for one
// goroutine.
type Aside struct {
	*Log
	Run func(func()) // on a goroutine that ends before the Log is closed

	settled uint64 // up to here entries are asked for to be sent alone

	mu    sync.Mutex // guards what follows
	parts []*part
}

// part is what was read for one follower.
type part struct {
	from, to uint64 // to is behind the last entry; 0 while it is read
	ents     []*raftpb.Entry
	err      error
	idle     int // calls of Settle since it was last needed
}

const (
	partBytes = 2 << 20
	maxParts  = 4   // at once: one for each follower that lags
	partIdle  = 500 // calls of Settle after which an unused part is let go
)

// Settle says that raft knows everything up to index to be applied. What follows is not only asked
// for to be sent, but also to be applied or searched, and then nothing is no answer. It is called
// at every tick of a leader, and with 0 by others.
func (a *Aside) Settle(index uint64) {
	a.settled = index
	a.mu.Lock()
	defer a.mu.Unlock()
	a.parts = slices.DeleteFunc(a.parts, func(p *part) bool {
		p.idle++
		return p.idle > partIdle && p.to != 0
	})
}

// Entries is [Log.Entries], and returns nothing for the moment where it would have to read the disk
// for a follower.
func (a *Aside) Entries(lo, hi, limit uint64) ([]*raftpb.Entry, error) {
	if lo > a.settled || a.remembers(lo) {
		return a.Log.Entries(lo, hi, limit)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	i := slices.IndexFunc(a.parts, func(p *part) bool { return p.from <= lo && (p.to == 0 || lo < p.to) })
	if i < 0 {
		a.read(lo)
		return nil, nil
	}
	p := a.parts[i]
	if p.idle = 0; p.to == 0 {
		return nil, nil
	}
	if p.err != nil {
		a.parts = slices.Delete(a.parts, i, i+1)
		return nil, p.err
	}
	out := batch{max: limit}
	out.fill(p.ents[lo-p.from : min(hi, p.to)-p.from])
	if next := lo + uint64(len(out.ents)); next == p.to && !a.remembers(next) {
		a.read(next) // so that it is here when the follower has these
	}
	return out.ents, nil
}

// read begins to read the entries from lo on. a.mu is held.
func (a *Aside) read(lo uint64) {
	if lo > a.settled || slices.ContainsFunc(a.parts, func(p *part) bool { return p.from == lo }) {
		return
	}
	if len(a.parts) == maxParts {
		old := slices.IndexFunc(a.parts, func(p *part) bool { return p.to != 0 })
		if old < 0 {
			return // all are being read, and it is asked again
		}
		a.parts = slices.Delete(a.parts, old, old+1)
	}
	p := &part{from: lo}
	a.parts = append(a.parts, p)
	hi := a.settled + 1
	a.Run(func() {
		ents, err := a.Log.Entries(lo, hi, partBytes)
		a.mu.Lock()
		defer a.mu.Unlock()
		p.ents, p.err, p.to = ents, err, max(lo+1, lo+uint64(len(ents)))
	})
}

// remembers reports whether the entries from i on are in memory.
func (l *Log) remembers(i uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return i >= l.index.oldest()
}

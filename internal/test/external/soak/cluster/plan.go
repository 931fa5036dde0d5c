//go:build linux

package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

type faultKind string

const (
	kill      faultKind = "kill"
	killFour  faultKind = "kill-four"
	leave     faultKind = "leave"
	wipe      faultKind = "wipe" // a node is killed and loses its disk
	pause     faultKind = "pause"
	split     faultKind = "split"
	splitKill faultKind = "split-kill" // a node is killed during a partition
	bridge    faultKind = "bridge"     // one node reaches both sides of a partition
	deaf      faultKind = "deaf"       // a node sends but does not receive
	mute      faultKind = "mute"       // a node receives but does not send
	loss      faultKind = "loss"
	snapshot  faultKind = "snapshot" // a node falls behind the log, and is killed while it catches up
	siteCut   faultKind = "site-cut"
	siteKill  faultKind = "site-kill"
)

// faultMix is shuffled, and used up before it is used again.
var faultMix = []faultKind{
	kill, kill, killFour, leave, leave, wipe, wipe, pause, pause, split, split,
	splitKill, bridge, deaf, mute, loss, snapshot, siteCut, siteKill,
}

type fault struct {
	kind   faultKind
	order  []int         // the home site's nodes, victims first
	count  int           // of the victims, for the kinds that can have several
	gap    time.Duration // before the fault, and between the steps of one that has two
	length time.Duration
}

func (f fault) String() string {
	return fmt.Sprintf("%s for %v, order %v, count %d", f.kind, f.length, f.order, f.count)
}

// plan draws faults from a seed.
type plan struct {
	rng  *rand.Rand
	left []faultKind
}

// next draws a fault. Two in three aim at the leader, which does not affect the later draws.
func (p *plan) next(leader int) fault {
	if len(p.left) == 0 {
		for _, i := range p.rng.Perm(len(faultMix)) {
			p.left = append(p.left, faultMix[i])
		}
	}
	millis := func(from, to int) time.Duration { return time.Duration(from+p.rng.IntN(to-from)) * time.Millisecond }
	f := fault{kind: p.left[0], order: p.rng.Perm(nodes), count: 1 + p.rng.IntN(2), gap: millis(0, 3000), length: millis(500, 4500)}
	p.left = p.left[1:]
	if p.rng.IntN(3) == 0 && f.kind != snapshot {
		f.length = millis(9000, 24000) // mostly beyond a session's TTL and ReplaceAfter
	}
	if at := slices.Index(f.order, leader); p.rng.IntN(3) > 0 {
		f.order[0], f.order[at] = f.order[at], f.order[0]
	}
	return f
}

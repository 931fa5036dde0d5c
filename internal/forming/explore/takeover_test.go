package explore

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// This file has a second model, which leaves out the network and looks closer at the store. Production has a
// leader and a standby. Up to two other clusters, one after the other, take over its store or a copy, step by step.
// The checks look only at outcomes: acknowledged writes, tokens, and who serves.

const (
	endedByCopy    = "a cluster on a copy of the store does not end production"
	endedByUnused  = "acknowledged writes survive a successor that has left unused"
	endedByWaiting = "production does not stop for a successor that has not begun to serve"
)

// phase is how far another cluster has come.
type phase uint8

const (
	absent   phase = iota
	watched        // it has found the latest claim silent
	claimed        // it has written its own
	restored       // it has checked the earlier claim again, and has a state
	renewed        // it has rewritten its claim
)

// storedClaim is the latest claim of a store. Production is cluster 1, and a cluster's tokens are its number.
type storedClaim struct {
	cluster, generation, continues uint64
	renewed, ended, unused         bool
}

type folder struct {
	storedClaim

	// Only the checks read these.
	token   uint64 // the highest that another cluster has issued
	crashed bool   // another cluster has, so that it cannot be known whether it was used
}

type replica struct {
	store                     int
	ownStore, fourth, durable bool // fourth: it has build level 4
	paused                    bool
}

type takeover struct {
	strict bool
	stores [2]folder

	replicas            [2]replica // the first one leads
	generation          uint64
	cutOff, unconfirmed bool
	valid, unsaved      bool
	stopped             bool

	other     uint64
	phase     phase
	at        int         // its store
	before    storedClaim // that it has watched
	disturbed bool        // production has rewritten that claim since

	broken string
}

type takeoverStep func(name string, enabled bool, do func(w *takeover))

func (w *takeover) promise(kept bool, text string) {
	if !kept && w.broken == "" {
		w.broken = text
	}
}

func (w *takeover) serves() bool {
	return !w.stopped && !w.replicas[0].paused && (w.valid || !w.strict)
}

func (w *takeover) otherServes() bool {
	return w.phase == renewed || (w.phase == restored && !w.strict)
}

func (w *takeover) productionSteps(step takeoverStep) {
	step("production grants a lock", w.serves(), func(w *takeover) {
		w.unsaved = true
		s := w.stores[w.replicas[0].store]
		w.promise(s.token <= 1 || (s.cluster != 1 && !w.strict), "the tokens of a strict cluster, or of the owner of the store, do not go back")
		w.promise(!w.strict || !w.otherServes() || w.at != w.replicas[0].store, "two strict clusters on one store never serve together")
	})
	step("production loses the store for long", true, func(w *takeover) {
		w.cutOff, w.unconfirmed, w.valid = true, true, false
		for i := range w.stores {
			w.stores[i].ended = w.stores[i].ended || w.stores[i].cluster == 1
		}
	})
	step("production regains the store", true, func(w *takeover) { w.cutOff = false })
	step("a late write of its claim arrives", w.phase == claimed && w.before.cluster == 1, func(w *takeover) { w.disturbed = true })
	step("the store is copied", w.stores[1].cluster == 0 && w.stores[0].cluster == 1, func(w *takeover) {
		w.stores[1] = w.stores[0]
		w.stores[1].ended = true
	})
	step("a standby with the copy is deployed", w.stores[1].cluster != 0, func(w *takeover) {
		r := &w.replicas[1]
		r.store, r.ownStore, r.paused = 1, false, false
	})
	step("the standby becomes the leader", true, func(w *takeover) {
		w.replicas[0], w.replicas[1], w.valid = w.replicas[1], w.replicas[0], false
	})
	step("the leader reads its store", !w.cutOff, func(w *takeover) { w.survey(0) })
	step("the standby reads its store", !w.cutOff, func(w *takeover) { w.survey(1) })
}

// otherSteps follows Archiver.seed and Archiver.takeOver.
func (w *takeover) otherSteps(step takeoverStep) {
	for i, s := range w.stores {
		step(fmt.Sprint("another cluster has waited at store ", i), w.phase == absent && w.other < 3 && s.ended, func(w *takeover) {
			w.other, w.phase, w.at, w.before, w.disturbed = w.other+1, watched, i, s.storedClaim, false
		})
	}
	step("it writes its claim", w.phase == watched && w.stores[w.at].generation == w.before.generation, func(w *takeover) {
		w.phase, w.stores[w.at].storedClaim = claimed, storedClaim{cluster: w.other, generation: w.before.generation + 1, continues: w.before.cluster}
	})
	step("it withdraws", w.phase == claimed && w.disturbed, func(w *takeover) {
		w.before.ended = false
		w.phase, w.stores[w.at].storedClaim = absent, w.before
	})
	step("it restores", w.phase == claimed && !w.disturbed, func(w *takeover) { w.phase = restored })
	step("it renews its claim", w.phase == restored, func(w *takeover) { w.phase, w.stores[w.at].renewed = renewed, true })
	step("it grants a lock", w.otherServes(), func(w *takeover) { w.stores[w.at].token = w.other })
	step("it leaves", w.phase == renewed, func(w *takeover) {
		s := &w.stores[w.at]
		w.phase, s.ended, s.unused = absent, true, s.token != w.other
	})
	step("it crashes, and its claim stays silent", w.phase >= claimed, func(w *takeover) {
		w.phase, w.stores[w.at].ended, w.stores[w.at].crashed = absent, true, true
		w.valid = w.valid && w.replicas[0].store != w.at
	})
}

// survey follows Archiver.survey and Archiver.contest on one replica.
func (w *takeover) survey(i int) {
	r := &w.replicas[i]
	s, leads := &w.stores[r.store], i == 0
	if s.cluster != 1 {
		w.valid = w.valid && !leads
		switch v := w.verdict(i); {
		case v == forming.StopGroup:
			w.stop(i)
		case v == forming.Pause:
			r.paused = true
			w.promise(!s.ended, "a pause ends with the successor")
		case v == forming.Prevail && leads:
			w.generation = max(w.generation, s.generation+1)
			s.storedClaim = storedClaim{cluster: 1, generation: w.generation}
		}
	}
	if s.cluster != 1 {
		return
	}
	r.paused = false
	if leads {
		r.ownStore, s.ended, w.unconfirmed, w.valid, w.unsaved = true, false, false, true, false
		w.disturbed = w.disturbed || w.at == r.store
	}
}

func (w *takeover) verdict(i int) forming.Verdict {
	r := w.replicas[i]
	c := w.stores[r.store]
	if r.fourth { // it gives way to any later generation of its state
		return map[bool]forming.Verdict{true: forming.StopGroup}[!r.durable && c.generation > w.generation]
	}
	own := forming.Standing{
		Group: forming.Group{Cluster: 1}, Lineage: forming.Lineage{Origin: 1, Generation: w.generation, Claimed: true, Age: time.Hour},
		HasState: true, Leads: i == 0, Durable: r.durable || w.replicas[0].durable, Unconfirmed: w.unconfirmed,
	}
	rival := forming.Rival{OwnStore: r.ownStore, Serving: c.renewed && !c.ended, Ended: c.ended, Unused: c.unused || (!c.renewed && w.strict)}
	rival.Group.Cluster = c.cluster
	rival.Lineage = forming.Lineage{Origin: 1, Generation: c.generation, Continues: c.continues, Claimed: true, Age: time.Hour}
	return forming.Arbitrate(own, rival)
}

// stop ends production on the word of a replica. The exceptions are those of "What the store decides".
func (w *takeover) stop(i int) {
	r := w.replicas[i]
	s, running := w.stores[r.store], w.otherServes() && w.at == r.store
	w.stopped = true
	w.promise(!r.durable, "a directory is never given up")
	w.promise(r.store == 0 || r.ownStore || w.unconfirmed || (i == 0 && running), endedByCopy)
	w.promise(s.ended || running, endedByWaiting)
	w.promise(!w.unsaved || running || s.token > 1 || s.crashed || s.continues != 1, endedByUnused)
}

// exploreTakeovers returns a shortest trace for each promise that can be broken.
func exploreTakeovers(start takeover) map[string]string {
	start.stores[0].storedClaim, start.generation, start.other = storedClaim{cluster: 1, generation: 1}, 1, 1
	start.replicas[0].ownStore, start.replicas[1].ownStore = true, true
	traces, found := map[takeover]string{start: ""}, map[string]string{}
	for queue := []takeover{start}; len(queue) > 0; queue = queue[1:] {
		from := queue[0]
		step := func(name string, enabled bool, do func(*takeover)) {
			if !enabled {
				return
			}
			next := from
			do(&next)
			if _, seen := traces[next]; seen || found[next.broken] != "" {
				return
			}
			traces[next] = traces[from] + name + "; "
			if next.broken != "" {
				found[next.broken] = traces[next]
			} else if !next.stopped {
				queue = append(queue, next)
			}
		}
		from.productionSteps(step)
		from.otherSteps(step)
	}
	return found
}

func TestTakeoversKeepWritesAndTokens(t *testing.T) {
	testsize.Large(t)
	for _, strict := range []bool{false, true} {
		for _, replicas := range [][2]replica{{}, {{}, {durable: true}}, {{durable: true}, {durable: true}}} {
			for promise, trace := range exploreTakeovers(takeover{strict: strict, replicas: replicas}) {
				t.Errorf("broken promise: %s\nstrict %t, %+v\n%s", promise, strict, replicas, trace)
			}
		}
	}
}

func TestOneReplicaOfTheFourthReleaseStillEndsProduction(t *testing.T) {
	testsize.Large(t)
	found := exploreTakeovers(takeover{replicas: [2]replica{{}, {fourth: true}}})
	for _, promise := range []string{endedByCopy, endedByUnused, endedByWaiting} {
		require.Contains(t, found, promise)
		t.Logf("%s: %s", promise, found[promise])
	}
}

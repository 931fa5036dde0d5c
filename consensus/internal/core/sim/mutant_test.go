package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// mutantNames is the list of the ways to break the system that must be noticed.
var mutantNames = map[mutant]string{
	ackBeforeSync: "responses leave before the fsync", staleNow: "the stamp is read before draining",
	expireUnchecked: "expiry is not checked again at apply", renewInMemory: "a renewal is answered from memory",
	noDedup: "a repeated command has a new sequence", beliefFromAnswer: "belief counts from the answer",
	beliefFromLastSend: "belief counts from the latest send", believeUntilReleased: "belief ends with the answer to the release",
	readLocally: "reads are not confirmed", alterEntry: "one replica applies another entry", forgetSnapshot: "a restart forgets the snapshot",
	noWatchdog: "a hung disk keeps its leader", quietTicksOnly: "a hung disk keeps a leader that is read from",
	clockStopsInSuspend: "the owner's clock stops in suspend", thinMargin: "belief lasts 98 % of the TTL",
	renewAfterLoss: "a lost session is renewed",
	deafToCounters: "counters are no reason to ask", cancelForgets: "a cancel without a wait leaves no trace",
	restartLeases: "a new leader renews everybody", watchSkips: "a watch skips a change",
	shiftAnswers:     "answers go to the wrong commands",
	installAtReceipt: "a snapshot is installed at receipt", answerBeforeSwap: "raft hears of a snapshot before the swap",
	swapByAppender: "the append thread swaps the machine and nothing is skipped",
	staleSnapshot:  "a newcomer gets a snapshot that it is not in", promoteEarly: "a learner gets a vote without the log",
	deafToQuorum: "votes change without a quorum", removeFirst: "a voter is removed before it is demoted", reuseID: "a lost directory comes back under its id",
	acceptRefused: "one replica accepts a change that is refused", swapLeader: "a leader gives its own seat away",
	resumeAtOnce: "a resumed hold is valid at once", resumeAsBefore: "a resume is no change of holder", deafToEnd: "an ending session is believed in",
	renewWithoutNotes: "renewals do not say what is ending", heedLate: "a renewal counts before its notes", freeAtMark: "a revoked hold is free at once",
	endWithSession: "a revoked hold ends with its session", mixReaders: "readers are let in beside a writer",
	hintWithoutTerm: "a commit hint is compared with the disk only",
	releaseInUse:    "a recall releases a lock in use", retainGuarded: "a guarded hold is retained", deafToRecallNotes: "renewals recall nothing",
	fullAcks: "a full disk acknowledges", brokenAcks: "a broken disk acknowledges",
}

// scripted mutants need an order of events that seeds do not find, or only after
// many: the tests named after the rules have it.
var scripted = map[mutant]bool{quietTicksOnly: true, restartLeases: true, fullAcks: true, beliefFromLastSend: true, deafToCounters: true, heedLate: true}

// slowToFind mutants need dozens of seeds. Scripts catch them too, so they are searched only with -sim.rare.
var slowToFind = map[mutant]bool{staleNow: true, renewWithoutNotes: true, deafToEnd: true, resumeAtOnce: true, renewAfterLoss: true, deafToQuorum: true}

// mutantTries is far above what any mutant needs, so that catching it does not depend on particular seeds.
const mutantTries = 2000

// exposing returns the kind of run in which a mutant is most likely to break an invariant.
func exposing(m mutant) Config {
	cfg := Config{Steps: *steps, mutant: m}
	switch m {
	case staleNow, beliefFromAnswer, thinMargin, clockStopsInSuspend:
		cfg.nodes, cfg.people, cfg.narrow = 1, 4, true
	case releaseInUse, retainGuarded, deafToRecallNotes:
		cfg.retaining = true
	case ackBeforeSync:
		cfg.nodes, cfg.people, cfg.kinds = 3, 3, []fault{slowDisk, slowDisk, blackout}
	case noWatchdog:
		cfg.nodes, cfg.people, cfg.Alive, cfg.Steps = 3, 1, true, *steps/10
	case brokenAcks: // the disk must break between a write and the next election
		cfg.nodes, cfg.people, cfg.kinds = 3, 3, []fault{brokenDisk, brokenDisk, cutNode, transfer, freezeNode}
	case forgetSnapshot, installAtReceipt, answerBeforeSwap, swapByAppender:
		cfg.nodes, cfg.people, cfg.kinds = 3, 3, []fault{crashNode, cutNode}
	}
	if cfg.Seats = m >= staleSnapshot && m <= swapLeader; cfg.Seats {
		cfg.Steps *= 2
	}
	return cfg
}

func TestEveryMutantIsCaught(t *testing.T) {
	testsize.Large(t)
	var searched []mutant
	for m := sound + 1; m < mutants; m++ {
		if !scripted[m] && m != hintWithoutTerm && (*rare || !slowToFind[m]) { // see contest_test.go
			searched = append(searched, m)
		}
	}
	spread(t, len(searched), func(t *testing.T, i uint64) Stats {
		cfg := exposing(searched[i-*first])
		for cfg.Seed = *first; cfg.Seed < *first+mutantTries; cfg.Seed++ {
			if err := runs(t, cfg).Err; err != nil {
				t.Logf("%s: %v", mutantNames[cfg.mutant], err)
				cfg.mutant = sound
				require.NoError(t, runs(t, cfg).Err, "the same seed without the mutant")
				return Stats{}
			}
		}
		require.Fail(t, "not caught", "%s: %d seeds", mutantNames[cfg.mutant], mutantTries)
		return Stats{}
	})
}

package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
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
	fullAcks:        "a full disk acknowledges", brokenAcks: "a broken disk acknowledges",
}

// scripted mutants need an order of events that seeds do not find, or only after
// many: the tests named after the rules have it.
var scripted = map[mutant]bool{quietTicksOnly: true, restartLeases: true, fullAcks: true, beliefFromLastSend: true, deafToCounters: true, heedLate: true}

func TestEveryMutantIsCaught(t *testing.T) {
	for m := sound + 1; m < mutants; m++ {
		if scripted[m] || m == hintWithoutTerm { // the latter needs contested runs: see contest_test.go
			continue
		}
		t.Run(mutantNames[m], func(t *testing.T) {
			// An overlap of beliefs needs a bad clock, a late answer and a cut in the
			// right moment: these seeds look for nothing else.
			narrow := m == staleNow || m == beliefFromAnswer || m == beliefFromLastSend || m == thinMargin || m == clockStopsInSuspend
			cfg := Config{Steps: *steps, mutant: m, narrow: narrow, Alive: m == noWatchdog}
			if m == brokenAcks { // the disk must break in the moment between a write and the next leader
				cfg.kinds = []fault{brokenDisk, brokenDisk, cutNode, transfer, freezeNode}
			}
			if cfg.Seats = m >= staleSnapshot && m <= swapLeader; cfg.Seats {
				cfg.Steps *= 2
			}
			tries := uint64(*seeds)
			if narrow {
				tries *= 4 // one seed in a hundred has the moment for some of them
			}
			for cfg.Seed = range tries {
				if r := runs(t, cfg); r.Err != nil {
					t.Log(r.Err)
					return
				}
			}
			require.Fail(t, "not caught", "%d seeds", tries)
		})
	}
}

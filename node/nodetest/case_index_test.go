package nodetest_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// cases are failures that other systems have had, by the id under which we keep them.
// Each has its tests, "room Test", which show that it does not happen here, or a
// sentence that begins with "no:" and says why it cannot.
var cases = map[string][]string{
	"LK-01 a waiter's lease dies while it queues":        {"node/nodetest TestLK01_AWaiterWhoseSessionDiedIsNotGranted"},
	"LK-02 a cut-off holder goes on writing":             {"node/nodetest TestLK02_ACutOffHolderGoesOnWritingInVain"},
	"LK-03 renewals do not restore lost replicas":        {"node/nodetest TestLK03_ALockOutlivesAllDisksThatItWasTakenOn"},
	"LK-05 a handle says held after it was lost":         {"node/nodetest TestLK05_AHandleNeverSaysHeldAfterTheLoss"},
	"LK-06 a renewal on its way beats the release":       {"node/nodetest TestLK06_ARenewalOnItsWayDoesNotOutliveTheRelease"},
	"LK-07 a cancelled acquire renews for ever":          {"node/nodetest TestLK07_ACancelledAcquireKeepsNothing", "node/nodetest TestCancelledLocksLeaveNoZombie", "consensus/lock TestALockThatIsCancelledForTheErrorOfAnotherLeavesNoZombie"},
	"LK-10 the owner is gone, the lock lives on":         {"node/nodetest TestLK10_TheHolderIsGoneAndTheLockLivesOn"},
	"LK-12 a holder in the minority learns it late":      {"node/nodetest TestLK12_ACutHolderStopsBelievingBeforeTheNextIsGranted"},
	"LK-13 a timed-out waiter blocks the lock":           {"node/nodetest TestLK13_ATimedOutWaiterBlocksNobody", "node/nodetest TestCancelledLocksLeaveNoZombie"},
	"LK-14 a release whose result is not known":          {"node/nodetest TestLK14_AReleaseWhoseResultIsNotKnownIsRepeated"},
	"LK-16 readers starve the writer":                    {"node/nodetest TestLK16_NeitherReadersNorWritersStarve"},
	"LK-17 a missed wake-up, and a waiter sleeps on":     {"node/nodetest TestLK17_AMissedWakeUpIsMadeUpFor", "internal/lease TestLostGrantsAreFoundWhateverCameBefore", "internal/lease TestWhoMissedItsGrantAndItsEndDoesNotWaitForEver"},
	"LK-20 one name for two kinds of things":             {"node/nodetest TestLK20_OneNameForManyKindsOfThings"},
	"LK-21 names used once leak memory":                  {"internal/machine TestNamesUsedOnceLeaveNothingBehind", "internal/machine TestForgettingNeverReusesAToken", "internal/lease TestLK21_LocksUsedOnceLeaveNothingAtTheirClient"},
	"SB-01 a cancelled acquire loses a permit":           {"node/nodetest TestSB01_ACancelledAcquireLosesNoPermit"},
	"SB-03 the permits of a dead holder":                 {"node/nodetest TestSB03_ADeadHoldersPermitsComeBack"},
	"EL-01 leader again through an old entry":            {"node/nodetest TestEL01_AnOldEntryMakesNobodyLeaderAgain"},
	"EL-04 an orphan candidate blocks everybody":         {"node/nodetest TestEL04_AFailedCampaignLeavesNoOrphan"},
	"EL-05 leases of different lengths":                  {"node/nodetest TestEL05_TheLeasesOfOthersAreNotJudgedByOnesOwn"},
	"EL-06 a failed renewal, and work goes on":           {"node/nodetest TestEL06_AFailedRenewalStopsTheWork"},
	"EL-07 resigned first, stopped later":                {"node/nodetest TestEL07_BeliefEndsBeforeTheResignationIsSent"},
	"EL-08 expiry by the clock of another machine":       {"internal/machine TestEL08_WallClocksEndNoLeadership"},
	"EL-11 quick changes of leader block the process":    {"node/nodetest TestEL11_QuickChangesBlockNobody"},
	"RF-01 a removed node comes back with a high term":   {"node/nodetest TestRF02_AReconnectedFollowerForcesNoElection", "consensus/internal/core/replica TestARemovedIdNeverGetsASeatAgain", "node/nodetest TestAVoterThatWasRemovedBehindItsBackComesBackAsANewcomer"},
	"RF-02 a reconnected follower forces an election":    {"node/nodetest TestRF02_AReconnectedFollowerForcesNoElection"},
	"RF-03 a follower that lost its synced tail panics":  {"node/nodetest TestRF03_AFollowerWhoseDiskLiedStopsToVoteAndTheHostLives", "consensus/internal/core/replica TestAPanicOfRaftEndsTheReplicaAndNothingElse", "consensus/internal/core/wal TestPowerLostAtAnyOperationLosesNothingAcknowledged"},
	"RF-07 snapshot gone after a crash of the machine":   {"consensus/internal/core/wal TestPowerLostAtAnyOperationLosesNothingAcknowledged", "consensus/internal/core/wal TestPowerLostAtAnyOperationOfAnInstallLosesNothingAcknowledged"},
	"RF-08 a fresh leader answers reads too early":       {"node/nodetest TestRF08_AFreshLeaderAnswersNoReadFromThePast", "consensus/internal/core/replica TestASingleVoterReadsNothingOlderThanWhatItAcknowledgedBeforeItsRestart"},
	"RF-11 changing an address promotes a learner":       {"no: raft's configuration has ids only, an address is what a node's gossip says", "node/nodetest TestRF31_TwoVotersThatSwapTheirAddressesStayWhoTheyAre", "node/nodetest TestAnAddressChangesAndTheSeatStays"},
	"RF-12 an unreachable joiner stalls the cluster":     {"node/nodetest TestRF12_WhoNobodyCanDialGetsNoSeatAndStopsNoWrite"},
	"RF-15 made, and forgotten when all are killed":      {"node/nodetest TestRF15_WhatWasJustMadeIsThereWhenAllAreKilled", "node TestProcessesThatAreKilledLoseNothingAcknowledged"},
	"RF-17 single bit errors on a minority destroy data": {"consensus/internal/core/wal TestEachFlippedBitIsReportedOrHarmless", "consensus/internal/core/wal FuzzDamagedLog", "node TestDamagedDataIsRefusedAtStartWithItsPlace"},
	"RF-18 acknowledged before fsync":                    {"node/nodetest TestTornTailsEverywhereLoseNothingAcknowledged", "node/nodetest TestRF15_WhatWasJustMadeIsThereWhenAllAreKilled"},
	"RF-19 torn write or zero tail in the log": {"consensus/internal/core/wal TestATornLastFrameIsRemovedWhicheverSectorsSurvived", "consensus/internal/core/wal TestAZeroedSectorBeforeTheLastFrameIsReported", "consensus/internal/core/wal TestATruncatedFileIsReported", "consensus/internal/core/wal TestAZeroedSectorCostsAtMostTheLastFramesInIt",
		"no: a last sector that becomes zeros after its sync cannot be told from one that was never written, and costs the frames in it; a living leader notices, as in RF-03"},
	"RF-20 disk full": {"node/nodetest TestAFullDiskIsWaitedFor", "node/nodetest TestRF20_ReadersAndHoldersAreNotMisledByFullDisks", "node/nodetest TestRF20_ALogThatHasFilledTheDiskMakesRoomForItself", "consensus/internal/core/wal TestAFullDiskIsMetBeforeAnythingIsWrittenAndTheLogGoesOn"},
	"RF-23 restart while a snapshot is received": {"consensus/internal/core/wal TestAReceiptGoesOnWhereItWasCutAndARestartDropsIt", "consensus/internal/core/wal TestNoDamagedSnapshotIsInstalled", "node/nodetest TestATransferSurvivesTheRestartOfEitherEnd", "node/nodetest TestAVoterThatDiesRightAfterAnInstallFollowsAgain"},
	"RF-25 an unknown command is skipped": {"internal/machine TestRF25_ACommandOfANewerVersionStopsTheMachineAndIsNeverSkipped", "consensus/internal/core/replica TestAnEntryThatBreaksTheLogEndsTheReplica",
		"no: nothing has to keep a newer leader from proposing what older nodes do not know while there is only one version; command.Op.Known says what the next one owes"},
	"RF-26 the leader is stuck in a write":                    {"node/nodetest TestALeaderWithAHungDiskIsReplacedAndComesBack", "node/nodetest TestReadsThroughAVoterWithAHungDiskMoveOn", "node/nodetest TestRF26_LocksThroughANodeWithAHungDiskAreTakenAndKept"},
	"RF-28 a removed id is used again":                        {"consensus/internal/core/replica TestARemovedIdNeverGetsASeatAgain", "node/nodetest TestAWipedVoterComesBackWithoutItsVote", "node/nodetest TestAWipedVoterVotesAgainUnderANewId"},
	"RF-30 a leader that removed itself campaigns":            {"no: a leader's office goes to another before its seat does, and only a learner is removed; the simulator finds a cluster that does not do so (swapLeader, removeFirst)", "consensus/internal/core/sim TestEveryMutantIsCaught", "node/nodetest TestWhoLeavesHandsItsSeatToAStandby"},
	"RF-31 address changes and swaps":                         {"node/nodetest TestRF31_TwoVotersThatSwapTheirAddressesStayWhoTheyAre", "node/nodetest TestRF31_AnAddressThatANodeHasLeftIsDialedNoMoreAndGoodForAnother", "node/nodetest TestAClusterRestartsAtNewAddresses", "node/nodetest TestAnAddressChangesAndTheSeatStays"},
	"LS-02 a change of the voters loses leases":               {"node/nodetest TestLS02_SessionsOutliveTheReplacementOfVotersAndLeader"},
	"LS-03 every change of leader restarts the TTL":           {"consensus/internal/core/replica TestADeadSessionEndsWithinItsBoundHoweverOftenLeadersChange", "node/nodetest TestFlappingLeadersFreeDeadSessionsAndKeepLiveOnes", "node/nodetest TestLS03_ARestartOfAllVotersRestartsNoLease"},
	"LS-04 keep-alive gives up at the first error":            {"node/nodetest TestLS04_HoldersSurviveTheDeathOfTenLeaders", "internal/lease TestARefusedRenewalIsRepeatedAtIntervals"},
	"LS-05 a TTL is much longer than asked":                   {"node/nodetest TestLS05_ADeadSessionEndsSoonAfterItsTTLAndNeverBefore", "consensus/internal/core/replica TestADeadSessionEndsAtItsDeadlineAndNotBefore"},
	"LS-06 a session is tied to one dead server":              {"node/nodetest TestLS06_ASessionIsTiedToNoServer"},
	"KV-01 a leader that was deposed answers reads":           {"consensus/kv TestKV01_RegistersAreLinearizableWhileLeadersAreLost", "consensus/kv TestTransactionsAreLinearizableWhileLeadersAreLost", "consensus/kv TestAStaleReadIsNotLinearizable"},
	"KV-02 a client repeats a write in silence":               {"consensus/kv TestKV02_NoCallHappensTwiceHoweverItsAnswerIsLost", "consensus/counter TestCountersAreLinearizableWhileLeadersAreLost"},
	"KV-04 a delete sets the revision of a prefix back":       {"consensus/kv TestKV04_DeletesAreChangesLikeAnyOther"},
	"KV-05 a watch goes back in time after a snapshot":        {"consensus/internal/voter TestKV05_WatchersOfAVoterThatJumpedSeeEverythingOrLearnThatTheyCannot", "node/nodetest TestAVoterPastTheLogsOfTheOthersCatchesUpUnderLoad"},
	"KV-07 a watch is silent after its voter took a snapshot": {"node/nodetest TestKV07_AThousandWatchersAreToldWhatCameWithASnapshot", "consensus/internal/voter TestKV05_WatchersOfAVoterThatJumpedSeeEverythingOrLearnThatTheyCannot"},
	"KV-08 a slow watcher loses changes":                      {"consensus/kv TestKV08_ASlowWatcherHoldsUpNobodyAndMissesNothing", "consensus/kv TestKV08_AWatcherOfForgottenHistoryLearnsWhereToGoOn"},
	"KV-12 watchers are ahead of a backup that was restored":  {"node/nodetest TestKV12_WatchersAheadOfARestoredBackupBeginAnew", "internal/machine TestTwoClustersOfOneBackupGiveDifferentTokens"},
	"KV-13 cancelled watches leave something behind":          {"consensus/internal/voter TestKV13_CancelledWatchesLeaveNothing"},
	"KV-14 a watch from revision 0 misses the first change":   {"consensus/kv TestKV14_AWatchFromTheRevisionOfAnEmptyStoreSeesTheFirstChange"},
	"RI-01 a key that is blocked for ever after a crash":      {"node/nodetest TestRI01_EveryKeyLetsThroughAgainWhoeverDiedWithIt"},
	"RI-02 each call begins the window anew":                  {"node/nodetest TestRI02_ASteadyCallerBelowTheLimitIsNeverRefused"},
	"RI-03 as many limits as there are nodes":                 {"node/nodetest TestRI03_FiveNodesHaveOneLimit", "consensus/limit TestNoScheduleGetsMoreThanTheBudget"},
	"RI-05 in progress for ever after a crash":                {"consensus/once TestRI05_ADeadRunnerBlocksTheKeyNoLongerThanItsLeaseAndItsLateResultIsRefused"},
	"RI-07 an id comes again when a clock goes back":          {"consensus/counter TestRI07_NoIdComesTwiceOverCrashesAndNodes"},
	"QU-01 a task is active and nobody has it":                {"node/nodetest TestQU01_NoTaskRunsForEverWithoutAWorker", "internal/machine TestAnyHistoryOfTasksKeepsTheLaw", "internal/machine TestAnyUseOfAQueueKeepsItsInvariants"},
	"QU-02 a crash of the worker eats the retries":            {"node/nodetest TestQU02_ALostWorkerCostsNoAttempt"},
	"QU-04 the lease of a handler that hangs":                 {"workqueue TestQU04_AHandlerThatIgnoresItsEndIsGivenUp"},
	"QU-05 cancel has no effect":                              {"node/nodetest TestQU05_CancelHasADefinedResultInEveryState", "workqueue TestCancelEndsATask"},
	"QU-07 a rescue overwrites a finished task":               {"node/nodetest TestQU07_AnAcknowledgedTaskIsNeverRescued", "node/nodetest TestSubmitsAcrossAPartitionRunAsOftenAsTheySay"},
	"QU-08 a poison task kills every worker":                  {"node/nodetest TestQU08_APoisonTaskEndsAmongTheDeadAndNotItsWorkers", "node/nodetest TestAPoisonTaskHarmsNobodyElse"},
	"QU-09 a future task is handed out early":                 {"node/nodetest TestQU09_AScheduledTaskIsNotHandedOutBeforeItsTime"},
	"QU-10 a zombie acknowledges":                             {"node/nodetest TestQU10_AnIsolatedWorkerStopsBeforeItsTaskStartsElsewhere", "workqueue TestALostReservationCannotBeAcknowledged"},
	"QU-13 a rolling restart runs tasks twice":                {"node/nodetest TestQU13_ARollingRestartRunsNothingTwice"},
	"QU-15 a graceful stop loses what a kill keeps":           {"node/nodetest TestQU15_WhoLeavesHandsBackWhatItCannotFinish"},
	"QU-17 a re-elected scheduler doubles its entries":        {"node/nodetest TestQU17_ElectedAgainAndAgainASchedulerDoublesNothing", "workqueue TestATickBecomesOneTaskHoweverManyNodesRunIt"},
	"QU-18 a tick falls into an election":                     {"node/nodetest TestQU18_NoTickFallsIntoAnElection", "workqueue TestTicksThatNobodyCouldSubmitAreCaughtUpWith"},
	"WS-01 one task twice, another never":                     {"workqueue/internal/deque TestEveryInterleavingTakesEveryElementOnce", "workqueue/internal/deque TestNothingIsLostOrTakenTwice", "workqueue/internal/executor TestTheInboxGivesEachJobOnceAndInOrder"},
	"WS-02 stealing from oneself":                             {"workqueue TestWS02_NobodyStealsFromItself", "workqueue/internal/executor TestAWorkerDoesNotStealFromItsOwnRing"},
	"WS-03 a task hidden behind a long one":                   {"workqueue TestWS03_NoTaskHidesBehindALongOne", "workqueue TestWS03_NoWakeUpIsLostBetweenParkAndSubmit"},
	"WS-04 a slot is read before it is written":               {"workqueue/internal/deque TestNothingIsLostOrTakenTwice", "workqueue/internal/deque TestEveryInterleavingTakesEveryElementOnce"},
}

var declared = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w+)\(`)

func TestEveryCaseHasATestOrAReason(t *testing.T) {
	testsize.Medium(t)
	there := map[string]bool{}
	root := filepath.Join("..", "..")
	require.NoError(t, filepath.WalkDir(root, func(path string, d os.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		room, err := filepath.Rel(root, filepath.Dir(path))
		for _, m := range declared.FindAllSubmatch(text, -1) {
			there[filepath.ToSlash(room)+" "+string(m[1])] = true
		}
		return err
	}))
	for id, shown := range cases {
		require.NotEmpty(t, shown, "%s: no test and no reason", id)
		for _, s := range shown {
			require.True(t, there[s] || strings.HasPrefix(s, "no: "), "%s: there is no %s", id, s)
		}
	}
}

package planted

// bug is one edit of a production file, and the test that must notice it.
type bug struct {
	name string
	rows []string // how the documented differences from stock Raft start that it covers, without code quotes
	file string
	find string // occurs exactly once in file
	with string // replaces find; $0 stands for find, and BUG is true while this bug is switched on
	test string // the package's directory and the test's name
}

const (
	replica = "consensus/internal/core/replica/"
	sim     = "consensus/internal/core/sim/"
	voter   = "consensus/internal/voter/"
	wal     = "consensus/internal/core/wal/"
)

var bugs = append(raftBugs, formingBugs...)

var raftBugs = []bug{
	{
		name: "a refusal names no commit",
		rows: []string{"A refused vote carries", "Refused vote or pre-vote"},
		file: replica + "refusal.go", find: "if !refuses(m) {", with: "if BUG || !refuses(m) {",
		test: replica + "TestADeadLeaderAfterASwapDoesNotLeaveTheGroupWithoutOne",
	},
	{
		name: "a refusal names the commit index instead of the applied one",
		rows: []string{"Refused vote or pre-vote"},
		file: replica + "refusal.go", find: "applied := r.raw.BasicStatus().Applied", with: "$0; if BUG { applied = r.raw.BasicStatus().GetCommit() }",
		test: replica + "TestARefusalDoesNotCommitWhatIsAboutToBeOverwritten",
	},
	{
		name: "a commit hint is adopted without comparing terms",
		rows: []string{"Empty MsgApp without a sender"},
		file: replica + "refusal.go", find: "raftpb.MsgApp.Enum()", with: "map[bool]*raftpb.MessageType{false: $0, true: raftpb.MsgHeartbeat.Enum()}[BUG]",
		test: replica + "TestACommitHintDoesNotCommitAnOverwrittenEntry",
	},
	{
		name: "no tie is broken",
		rows: []string{"Of two voters with equal logs"},
		file: replica + "tiebreak.go", find: "t.ticks > 0", with: "!BUG && $0",
		test: replica + "TestTwoVotersThatCampaignTogetherElectOneAtOnce",
	},
	{
		name: "voters report no scheduling delay",
		rows: []string{"MsgHeartbeatResp and answers to votes", "An election timeout also waits"},
		file: replica + "late.go", find: "m.RejectHint = new(l.own + 1)", with: "if !BUG { $0 }",
		test: replica + "TestACandidateWaitsForTheVoteOfALateVoter",
	},
	{
		name: "voters report no slow disk",
		rows: []string{"MsgHeartbeatResp: Carries the sync time"},
		file: replica + "late.go", find: "m.LogTerm = new(l.sync)", with: "if !BUG { $0 }",
		test: replica + "TestALeaderKnowsOfASlowDiskForAsLongAsItIsReported",
	},
	{
		name: "no tick is withheld",
		rows: []string{"Ticks that would end an election timeout"},
		file: replica + "late.go", find: "return !wait", with: "return BUG || !wait",
		test: sim + "TestLateNodesKeepTheirLeader",
	},
	{
		name: "a reported scheduling delay has no limit",
		rows: []string{"Ticks that would end an election timeout"},
		file: replica + "late.go", find: "r.late.own = min(delay, MaxDelay)", with: "$0; if BUG { r.late.own = delay }",
		test: replica + "TestAFollowerAllowsForItsOwnDelay",
	},
	{
		name: "no election waits for a sync",
		rows: []string{"Election ticks, while a node waits"},
		file: replica + "replica.go", find: "r.awaitsSync()", with: "!BUG && $0",
		test: replica + "TestAnElectionOnSlowDisksTakesOneTerm",
	},
	{
		name: "pre-votes disturb a slow election",
		rows: []string{"A pre-vote at such a node"},
		file: replica + "election.go", find: "term > r.term", with: "!BUG && $0",
		test: replica + "TestACandidateIgnoresThePreVoteOfItsSupporter",
	},
	{
		name: "a transfer does not wait for a slow disk",
		rows: []string{"A transfer of the leadership to a slow voter"},
		file: replica + "replica.go", find: "r.continueTransfer()", with: "if !BUG { $0 }",
		test: replica + "TestATransferOutlastsTheSyncsOfItsTarget",
	},
	{
		name: "a tie never ends",
		rows: []string{"A pre-vote from a higher ID"},
		file: replica + "replica.go", find: "r.tie.tick()", with: "if !BUG { $0 }",
		test: replica + "TestAVoterWhoseCampaignFailedSoonVotesForAnother",
	},
	{
		name: "a repeated probe carries its entries",
		rows: []string{"An append that repeats", "MsgApp that repeats"},
		file: replica + "probe.go", find: "m.Entries = nil", with: "if !BUG { $0 }",
		test: sim + "TestAFailoverSendsASlowFollowerEachEntryOnce",
	},
	{
		name: "the entries of a lost probe are never sent",
		rows: []string{"MsgApp that repeats"},
		file: replica + "replica.go", find: "r.unanswered.settle(m)", with: "if !BUG { $0 }",
		test: replica + "TestTheEntriesOfALostProbeAreSentAgain",
	},
	{
		name: "entries follow an empty probe",
		rows: []string{"MsgApp that repeats"},
		file: replica + "probe.go", find: "|| r.probing(m)", with: "|| !BUG && r.probing(m)",
		test: replica + "TestEntriesWaitForTheAnswerToAnEmptyProbe",
	},
	{
		name: "empty appends fill the queue",
		rows: []string{"An empty append or an acknowledgement"},
		file: voter + "sender.go", find: "last >= 0", with: "!BUG && $0",
		test: voter + "TestEmptyAppendsDoNotFillTheQueueOfASlowPeer",
	},
	{
		name: "appends of the present term are outdated",
		rows: []string{"A queued append of an earlier term"},
		file: voter + "sender.go", find: "m.GetTerm() < term", with: "($0 || BUG && m.GetTerm() == term)",
		test: voter + "TestOnlyAppendsOfEarlierTermsAreOutdated",
	},
	{
		name: "the answer to an append of an earlier term counts as an acknowledgement",
		rows: []string{"The answer to an append of an earlier term"},
		file: replica + "replica.go", find: "r.answersEarlierTerm(m)", with: "!BUG && $0",
		test: replica + "TestTheAnswerToAnAppendOfAnEarlierTermDoesNotRestartReplication",
	},
	{
		name: "a follower read skips the term check",
		rows: []string{"A follower's read request", "MsgReadIndexResp without"},
		file: replica + "read.go", find: "ask.GetLogTerm() != r.term", with: "!BUG && $0",
		test: sim + "TestAReadRequestOfAnEarlierTermNeedsHeartbeats",
	},
	{
		name: "a follower read skips the quorum check",
		rows: []string{"A follower's read request", "MsgReadIndexResp without"},
		file: replica + "read.go", find: "!r.majorityWith(ask.GetFrom())", with: "!BUG && $0",
		test: sim + "TestTwoStrandedVotersOfFiveServeNoStaleRead",
	},
	{
		name: "a follower read ignores a joint configuration",
		rows: []string{"MsgReadIndexResp without"},
		file: replica + "read.go", find: "!r.joint", with: "(BUG || $0)",
		test: replica + "TestTwoAreAMajorityOnlyAsVotersOfOneSmallGroup",
	},
	{
		name: "a follower read counts a learner",
		rows: []string{"MsgReadIndexResp without"},
		file: replica + "read.go", find: "slices.Contains(r.voters, other)", with: "(BUG || $0)",
		test: replica + "TestWhoHasLostItsVoteIsNoWitness",
	},
	{
		name: "a leader confirms a read after stepping down",
		rows: []string{"MsgReadIndexResp without"},
		file: replica + "read.go", find: "s.RaftState == raft.StateLeader && s.GetTerm() == r.term", with: "(BUG || $0)",
		test: replica + "TestALeaderThatWasDeposedInThisTurnConfirmsNoRead",
	},
	{
		name: "a read request carries no term",
		rows: []string{"MsgReadIndex:"},
		file: replica + "ready.go", find: "r.testify(m)", with: "if !BUG { $0 }",
		test: replica + "TestAFollowerOfThreeReadsInOneRoundTrip",
	},
	{
		name: "a new leader reads at once",
		rows: []string{"MsgReadIndex at a new leader"},
		file: replica + "read.go", find: "!r.office.serving", with: "!BUG && $0",
		test: replica + "TestASingleVoterReadsNothingOlderThanWhatItAcknowledgedBeforeItsRestart",
	},
	{
		name: "a read request is forwarded",
		rows: []string{"A read request that a follower would forward"},
		file: replica + "ready.go", find: "m.GetFrom() != r.id", with: "!BUG && $0",
		test: replica + "TestAReadRoundIsNotPassedOnInTheNameOfWhoAsked",
	},
	{
		name: "a snapshot is not readdressed",
		rows: []string{"A snapshot that arrives after a leader change"},
		file: replica + "replica.go", find: "m = r.readdress(m)", with: "if !BUG { $0 }",
		test: sim + "TestASnapshotThatOutlastsAnElectionIsInstalled",
	},
	{
		name: "a readdressed snapshot keeps its sender",
		rows: []string{"Incoming MsgSnap of an earlier term"},
		file: replica + "snapshot.go", find: "return &raftpb.Message{Type: m.Type", with: "if BUG { s.Lead = m.GetFrom() }; $0",
		test: replica + "TestASnapshotOfAnEarlierTermIsAcknowledgedToThePresentLeader",
	},
	{
		name: "a snapshot is acknowledged although there is no leader",
		rows: []string{"Incoming MsgSnap of an earlier term"},
		file: replica + "refusal.go", find: "m.GetTo() == raft.None", with: "!BUG && $0",
		test: replica + "TestASnapshotOfAnEarlierTermIsInstalledWhileNobodyLeads",
	},
	{
		name: "a write overtakes the swap of a snapshot",
		rows: []string{"MsgStorageAppendResp for a snapshot"},
		file: replica + "snapshot.go", find: "len(f.expected) == 0 ||", with: "BUG || $0",
		test: replica + "TestAVoterThatLacksWhatTheLogHasLostCatchesUpBySnapshot",
	},
	{
		name: "an expiry precedes the queued renewals",
		rows: []string{"MsgProp"},
		file: replica + "pack.go", find: "part, own = append(part, own), nil", with: "$0; if BUG { part[0], part[n] = part[n], part[0] }",
		test: replica + "TestARenewalThatIsQueuedStandsBeforeTheExpire",
	},
	{
		name: "an entry holds any number of commands",
		rows: []string{"One entry holds many commands"},
		file: replica + "pack.go", find: "n < maxPacked", with: "(BUG || $0)",
		test: replica + "TestABatchBeyondTheBoundsOfAnEntryIsSeveralEntries",
	},
	{
		name: "writes enter the log without a limit",
		rows: []string{"One entry holds many commands"},
		file: replica + "backlog.go", find: "len(cmd) > free", with: "!BUG && $0",
		test: replica + "TestLargeCommandsAndSmallOnesTakeTurns",
	},
	{
		name: "Raft applies a refused membership change",
		rows: []string{"MsgStorageApplyResp"},
		file: replica + "apply.go", find: "verdicts[0] != 0", with: "BUG || $0",
		test: replica + "TestAnUnlawfulChangeIsNothingAtApply",
	},
	{
		name: "a vote is not synced",
		rows: []string{"MsgStorageAppend:"},
		file: replica + "persist.go", find: "raft.MustSync(hs, was, 0)", with: "!BUG && $0",
		test: replica + "TestACommitIndexAloneIsNotSyncedButATermIs",
	},
	{
		name: "merged writes keep replaced entries",
		rows: []string{"MsgStorageAppend:"},
		file: replica + "persist.go", find: "for len(ents) > 0", with: "$0 && !BUG",
		test: replica + "TestQueuedAppendsAreOneWriteAndLaterEntriesReplaceEarlierOnes",
	},
	{
		name: "malformed entries reach Raft",
		rows: []string{"Malformed messages"},
		file: replica + "check.go", find: "return checkEntries(m)", with: "if BUG { return nil }; $0",
		test: replica + "TestMessagesThatNoCorrectPeerSendsAreRefused",
	},
	{
		name: "a probe waits like a commit notice",
		rows: []string{"Empty appends that only announce"},
		file: voter + "herald.go", find: "m.GetIndex() != f.sent", with: "$0 && (!BUG || len(m.GetEntries()) > 0)",
		test: voter + "TestTheHeraldKeepsNothingButTheLastNotice",
	},
	{
		name: "a commit notice is never released",
		rows: []string{"Empty MsgApp that announces"},
		file: voter + "loop.go", find: "v.send(v.loop.herald.release(now)...)", with: "if BUG { v.loop.herald.release(now) }; $0",
		test: voter + "TestAFollowerHearsOfACommitAtOnceOnlyIfSomebodyWaitsThere",
	},
	{
		name: "a follower hides its watchers",
		rows: []string{"MsgAppResp"},
		file: voter + "persist.go", find: "!v.hub.watched.Load()", with: "(BUG || $0)",
		test: voter + "TestAFollowerHearsOfACommitAtOnceOnlyIfSomebodyWaitsThere",
	},
	{
		name: "read heartbeats are thinned in a joint configuration",
		rows: []string{"Heartbeats of closely following"},
		file: voter + "read_beats.go", find: "len(conf.GetVotersOutgoing()) > 0", with: "!BUG && $0",
		test: voter + "TestReadRoundsOfAJointGroupGoToEverybody",
	},
	{
		name: "a delayed read heartbeat is lost",
		rows: []string{"MsgHeartbeat of a read round"},
		file: voter + "read_beats.go", find: "to.held = m", with: "if !BUG { $0 }",
		test: voter + "TestAReadRoundReachesTheOthersWhenTheQuickVoterFails",
	},
	{
		name: "a stalled leader does not transfer",
		rows: []string{"A leader whose disk stalls"},
		file: voter + "office.go", find: "v.transfer()", with: "if !BUG { $0 }",
		test: voter + "TestALeaderWithAStalledDiskTransfersAndGoesSilent",
	},
	{
		name: "a stalled node does not go silent",
		rows: []string{"A leader whose disk stalls"},
		file: voter + "office.go", find: "v.silence()", with: "if !BUG { $0 }",
		test: voter + "TestALeaderWithAStalledDiskTransfersAndGoesSilent",
	},
	{
		name: "a silent node sends",
		rows: []string{"All messages and ticks while"},
		file: voter + "sender.go", find: "v.quiet.Load()", with: "!BUG && $0",
		test: voter + "TestASilentVoterSendsNothingAndReportsItsSnapshot",
	},
	{
		name: "missed ticks come in a burst",
		rows: []string{"Ticks missed"},
		file: voter + "office.go", find: "v.tick(min(passed, l.rest))", with: "if BUG { l.rest = passed }; $0",
		test: voter + "TestTicksMissedInAPauseAreDropped",
	},
	{
		name: "an unsent snapshot is not reported",
		rows: []string{"Snapshot and unreachable reports"},
		file: voter + "sender.go", find: "v.unsent(m)", with: "if !BUG { $0 }",
		test: voter + "TestASilentVoterSendsNothingAndReportsItsSnapshot",
	},
	{
		name: "a dropped append is not reported",
		rows: []string{"Snapshot and unreachable reports"},
		file: voter + "sender.go", find: "s.voter.undelivered(m)", with: "if !BUG { $0 }",
		test: voter + "TestAnAppendBeyondTheQueueLimitIsDroppedAndReported",
	},
	{
		name: "a send queue has no limit",
		rows: []string{"Messages beyond a queue's limit"},
		file: voter + "sender.go", find: "len(s.queue) >= limit", with: "!BUG && $0",
		test: voter + "TestAnAppendBeyondTheQueueLimitIsDroppedAndReported",
	},
	{
		name: "heartbeats queue behind appends",
		rows: []string{"Appends, heartbeats and snapshots"},
		file: voter + "sender.go", find: "p.ctl.put(m)", with: "if BUG { p.log.put(m) } else { $0 }",
		test: voter + "TestAppendsHeartbeatsAndSnapshotsHaveSeparateQueues",
	},
	{
		name: "an append with entries is merged away",
		rows: []string{"An empty append or an acknowledgement"},
		file: voter + "sender.go", find: "len(m.GetEntries()) == 0", with: "(BUG || $0)",
		test: voter + "TestOnlyRedundantMessagesAreMerged",
	},
	{
		name: "a rejection is merged away",
		rows: []string{"An empty append or an acknowledgement"},
		file: voter + "sender.go", find: "!m.GetReject()", with: "(BUG || $0)",
		test: voter + "TestOnlyRedundantMessagesAreMerged",
	},
	{
		name: "an acknowledgement is never repeated",
		rows: []string{"An acknowledgement repeated"},
		file: voter + "sender.go", find: "now.at.Sub(s.told.at) < s.voter.pace.Tick", with: "(BUG || $0)",
		test: voter + "TestAnAcknowledgementIsRepeatedOnlyAfterATick",
	},
	{
		name: "a peer may name another sender",
		rows: []string{"Malformed messages"},
		file: voter + "sender.go", find: "m.GetFrom() != id", with: "!BUG && $0",
		test: voter + "TestARaftStreamEndsAtAMessageThatItMayNotCarry",
	},
	{
		name: "a snapshot reaches Raft without its body",
		rows: []string{"Incoming MsgSnap:"},
		file: voter + "sender.go", find: "!remoteType(m.GetType())", with: "$0 && !(BUG && m.GetType() == raftpb.MsgSnap)",
		test: voter + "TestARaftStreamEndsAtAMessageThatItMayNotCarry",
	},
	{
		name: "a snapshot chunk is not verified",
		rows: []string{"Incoming MsgSnap:"},
		file: voter + "receiver.go", find: "crc32.Checksum(p.Rest, castagnoli)", with: "!BUG && $0",
		test: voter + "TestABadChunkIsRefusedByItsOwnChecksum",
	},
	{
		name: "a transfer does not slow down",
		rows: []string{"Snapshots travel outside"},
		file: voter + "pacer.go", find: "latest-least > paceQueue+own", with: "!BUG && $0",
		test: voter + "TestAPacedTransferKeepsTheQueueOfASlowLinkShort",
	},
	{
		name: "a snapshot is offered under an earlier term",
		rows: []string{"Outgoing MsgSnap"},
		file: voter + "carrier.go", find: "!v.inTerm(ctx, m.GetTerm())", with: "!BUG && $0",
		test: voter + "TestASnapshotIsNotOfferedUnderAnEarlierTerm",
	},
	{
		name: "a second snapshot follows an installed one",
		rows: []string{"A snapshot offer made"},
		file: voter + "receiver.go", find: "offered.Before(v.receiver.settled)", with: "!BUG && $0",
		test: voter + "TestANewLeaderSendsNoSecondSnapshotToAVoterThatItsLogReaches",
	},
	{
		name: "unapplied entries are read in the background",
		rows: []string{"MsgApp to a lagging follower"},
		file: wal + "aside.go", find: "lo > a.settled || a.remembers(lo)", with: "!BUG && $0",
		test: wal + "TestEntriesAreReadAside",
	},
	{
		name: "a log frame is not verified",
		rows: []string{"The write-ahead log"},
		file: wal + "frame.go", find: "crc32.Update(chain, castagnoli, b[frameHead:n]) != f.sum", with: "!BUG && $0",
		test: wal + "TestDamageBelowTheTailIsReportedByReaders",
	},
}

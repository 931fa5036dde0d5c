package planted

const (
	forming = "internal/forming/"
	explore = forming + "explore/"

	withoutStore = explore + "TestNodesWithoutAStoreKeepThePromises"
	completeList = explore + "TestACompleteListKeepsThePromises"
	withStore    = explore + "TestAStoreKeepsThePromises"
	noBackups    = explore + "TestAStoreWithoutBackupsKeepsThePromises"
	strictStore  = explore + "TestStrictClustersNeverOverlap"
	censuses     = explore + "TestEachCensusOfThreeVotersGetsItsVerdict"
	meetingTable = explore + "TestTheTableSaysWhichGroupStays"
	takeovers    = explore + "TestTakeoversKeepWritesAndTokens"
)

// formingBugs break the rules of docs/design/forming.md.
var formingBugs = []bug{
	// No earlier group runs.
	{
		name: "a node with a leader does not prevent a re-forming",
		file: forming + "decide.go", find: `r.Veto != ""`, with: "!BUG && $0",
		test: censuses,
	},
	{
		name: "a running majority does not prevent a re-forming",
		file: forming + "decide.go", find: "hasQuorum(r.Voters, up)", with: "!BUG && $0",
		test: censuses,
	},
	{
		name: "the report of a non-voter counts",
		file: forming + "decide.go", find: "return r.NonVoter", with: "$0 && !BUG",
		test: censuses,
	},
	{
		name: "a stale replica counts a majority",
		file: forming + "decide.go", find: "r.Index == newest", with: "(BUG || $0)",
		test: withoutStore,
	},
	{
		name: "a member of the claim that has a leader is ignored",
		file: forming + "decide.go", find: `c != nil && c.Running != "" {`, with: "BUG && c != nil && c.Running != \"\" { c.Held = false } else if $0",
		test: withStore,
	},

	// Every node is accounted for.
	{
		name: "a silent voter counts as ended",
		rows: []string{"A cluster without disks"},
		file: forming + "decide.go", find: "p.Left ||", with: "BUG || $0",
		test: withoutStore,
	},
	{
		name: "another process at the address accounts for nothing",
		file: forming + "decide.go", find: "answers[p.Addr]", with: "!BUG && $0",
		test: withoutStore,
	},
	{
		name: "a re-forming goes on without a listed address",
		file: forming + "decide.go", find: "len(list.silent) > 0", with: "!BUG && $0",
		test: completeList,
	},
	{
		name: "a complete list counts at any age",
		file: forming + "decide.go", find: "return !r.Complete", with: "$0 && !BUG",
		test: completeList,
	},
	{
		name: "a complete list accounts for nothing",
		file: forming + "decide.go", find: "&& !complete", with: "&& (BUG || !complete)",
		test: completeList,
	},
	{
		name: "the store decides although a survivor has a state",
		file: forming + "decide.go", find: "&& !hasState", with: "&& (BUG || !hasState)",
		test: withStore,
	},
	{
		name: "a replica that waits for its first state counts as having one",
		file: forming + "decide.go", find: "!r.Unseeded", with: "(BUG || $0)",
		test: withStore,
	},
	{
		name: "a reset counts after one of its nodes was cut off",
		file: forming + "decide.go", find: "return !answers[addr]", with: "$0 && !BUG",
		test: censuses,
	},
	{
		name: "a bootstrap goes on without half of the list",
		file: forming + "list.go", find: "!b.Partial && l.advertised > l.size/2", with: "!b.Partial && (l.advertised > l.size/2 || BUG && l.advertised >= l.size/2)",
		test: withStore,
	},
	{
		name: "a bootstrap goes on without a silent minority",
		file: forming + "list.go", find: `case silent != "":`, with: `case silent != "" && !BUG:`,
		test: withoutStore,
	},
	{
		name: "a bootstrap goes on without part of a complete list",
		file: forming + "list.go", find: "case len(few) > 0:", with: "case len(few) > 0 && !BUG:",
		test: completeList,
	},

	// The earlier leases have expired.
	{
		name: "a bootstrap does not wait a lease for a silent address",
		file: forming + "decide.go", find: "max(lease, b.CallWindow)", with: "map[bool]time.Duration{false: $0, true: b.CallWindow}[BUG]",
		test: withStore,
	},
	{
		name: "a bootstrap does not wait for calls",
		file: forming + "decide.go", find: "(!b.Durable || b.Multicast)", with: "!BUG && $0",
		test: withoutStore,
	},
	{
		name: "a re-forming does not wait",
		file: forming + "decide.go", find: "b == nil && len(voters) > 0", with: "!BUG && $0",
		test: withoutStore,
	},
	{
		name: "a re-forming ignores the leases that the survivors know",
		file: forming + "decide.go", find: "lease = max(lease, r.Lease)", with: "if !BUG { $0 }",
		test: withoutStore,
	},
	{
		name: "a claim need not be silent for 15 s",
		file: forming + "decide.go", find: "max(ClaimSilence,", with: "max(map[bool]time.Duration{false: ClaimSilence}[BUG],",
		test: withStore,
	},
	{
		name: "the lease in the claim is ignored",
		file: forming + "decide.go", find: "max(lease, c.Lease)", with: "map[bool]time.Duration{false: $0, true: lease}[BUG]",
		test: withStore,
	},
	{
		name: "no lease is renewed after the last claim",
		file: forming + "evidence.go", find: "return Heartbeat", with: "if BUG { return 0 }; $0",
		test: withStore,
	},
	{
		name: "a strict group is taken to have crashed",
		file: forming + "evidence.go", find: "if c.Strict {", with: "if c.Strict && !BUG {",
		test: strictStore,
	},

	// The group starts from the newest state, and takes the next generation.
	{
		name: "the first name inherits",
		file: forming + "decide.go", find: "cmp.Compare(r.Index, heir.Index)", with: "map[bool]int{false: $0}[BUG]",
		test: withoutStore,
	},
	{
		name: "a newer backup is ignored",
		file: forming + "decide.go", find: "c.Index > heir.Index", with: "!BUG && $0",
		test: withStore,
	},
	{
		name: "a new group keeps the generation",
		file: forming + "decide.go", find: "s.Generation++", with: "if !BUG { $0 }",
		test: withoutStore,
	},
	{
		name: "the generation of the store is ignored",
		file: forming + "decide.go", find: "max(s.Generation, c.Generation)", with: "map[bool]uint64{false: $0, true: s.Generation}[BUG]",
		test: withStore,
	},
	{
		name: "the epoch does not count re-formings",
		file: forming + "group.go", find: "return (epoch>>randomBits+1)", with: "if BUG { epoch = 0 }; $0",
		test: explore + "TestEachTermNamesItsGroup",
	},
	{
		name: "a member keeps an earlier generation",
		file: forming + "group.go", find: "other.Generation > l.Generation", with: "!BUG && $0",
		test: explore + "TestMembersAgreeOnALineageInAnyOrder",
	},

	// Two groups meet.
	{
		name: "a replica takes the messages of another group",
		rows: []string{"Messages with the term of"},
		file: voter + "epoch.go", find: "*v.epochOfGroup.Load() == epoch", with: "BUG || $0",
		test: voter + "TestTheFirstTermBindsAReplicaToItsGroup",
	},
	{
		name: "directories give way over the network",
		file: forming + "meet.go", find: "own.Durable || own.Group.Cluster == 0", with: "!BUG && $0",
		test: explore + "TestDirectoriesKeepThePromises",
	},
	{
		name: "directories give way to a claim",
		file: forming + "meet.go", find: "own.Durable || !own.Lineage.Claimed", with: "!BUG && $0",
		test: explore + "TestDirectoriesNeverGiveWay",
	},
	{
		name: "a non-voter stops a group",
		file: forming + "meet.go", find: "!other.MayVote", with: "!BUG && $0",
		test: explore + "TestANodeThatMayNotVoteStopsNothing",
	},
	{
		name: "a group does not pass on that it gives way",
		file: forming + "meet.go", find: "own.Group == other.Group && other.Superseded", with: "!BUG && $0",
		test: explore + "TestAGroupLearnsFromItsOwnMembersThatItGivesWay",
	},
	{
		name: "two groups without a state both give way",
		file: forming + "meet.go", find: "compareGroups(s.Group, other.Group) > 0", with: "(BUG || $0)",
		test: explore + "TestAMeetingStopsAtMostOneSide",
	},
	{
		name: "a group without a state stays",
		file: forming + "meet.go", find: "return own.withoutState(other)", with: "if BUG && own.Unseeded { return Stay }; $0",
		test: withStore,
	},
	{
		name: "a replica that lags stops its group",
		file: forming + "meet.go", find: "case s.Leads:", with: "case s.Leads || BUG:",
		test: explore + "TestAReplicaThatMayLagDoesNotSpeakForItsGroup",
	},
	{
		name: "a leader gives way while it restores",
		file: forming + "meet.go", find: "!s.Lineage.Claimed", with: "BUG || $0",
		test: explore + "TestALeaderThatHasTakenTheStoreStaysWhileItRestores",
	},
	{
		name: "a node gives way during an election",
		file: forming + "meet.go", find: "s.Leaderless >= Stranded", with: "$0 || BUG && s.Leaderless > 0",
		test: meetingTable,
	},
	{
		name: "a stranded node stays",
		file: forming + "meet.go", find: "case !own.stranded()", with: "case BUG || !own.stranded()",
		test: withoutStore,
	},
	{
		name: "the earlier generation stays",
		file: forming + "meet.go", find: "if related(a, b) {", with: "$0 if BUG { a, b = b, a };",
		test: meetingTable,
	},
	{
		name: "the shorter history stays",
		file: forming + "meet.go", find: "rank := cmp.Compare(a.Lineage.Age, b.Lineage.Age)", with: "$0; if BUG { rank = -rank }",
		test: withoutStore,
	},
	{
		name: "any exchange decides between close ages",
		file: forming + "meet.go", find: "asker.Leads && compareGroups(asker.Group, asked.Group) < 0", with: "BUG || $0",
		test: explore + "TestExchangesThatCrossAgree",
	},
	{
		name: "a newcomer displaces a state without a quorum",
		file: forming + "meet.go", find: "own.Lineage.Known() && compareRanks(own, other) > 0", with: "!BUG && $0",
		test: withoutStore,
	},
	{
		name: "a forgotten node displaces a cluster of any age",
		file: forming + "meet.go", find: "own.Lineage.Known() && own.Lineage.Age < NewcomerAge", with: "BUG && own.Lineage.Known() || $0",
		test: meetingTable,
	},
	{
		name: "the network stops the generation that the store keeps",
		file: forming + "meet.go", find: "own.Lineage.Claimed && !newcomerBeside(own, other)", with: "!BUG && $0",
		test: meetingTable,
	},
	{
		name: "the claim of a later generation stops nothing",
		file: forming + "meet.go", find: "!trusted:", with: "BUG || $0",
		test: withStore,
	},
	{
		name: "a copy of the store stops a group",
		file: forming + "meet.go", find: "r.OwnStore ||", with: "BUG || $0",
		test: takeovers,
	},
	{
		name: "the store is taken back from a successor that was used",
		file: forming + "meet.go", find: "r.Below ||", with: "BUG || $0",
		test: takeovers,
	},
	{
		name: "a newcomer that has ended keeps the store",
		file: forming + "meet.go", find: "r.Lineage.Age < NewcomerAge", with: "!BUG && $0",
		test: noBackups,
	},
}

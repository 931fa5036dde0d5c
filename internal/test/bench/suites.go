package main

var taskSuite = &suite{
	dir: "internal/test/bench/queues", args: "-test.benchtime=1x -tasks=6000", needs: []program{postgreSQL},
	figures: []figure{
		{"single submits", ours, "Single/clatter", "tasks/s", perSecond},
		{"single submits", "JetStream", "Single/jetstream-always", "tasks/s", perSecond},
		{"batches of 100", ours, "Batch/clatter", "tasks/s", perSecond},
		{"batches of 100", "River", "Batch/river-InsertManyFast", "tasks/s", perSecond},
		{"batches of 100", "JetStream", "Batch/jetstream-always", "tasks/s", perSecond},
	},
}

var outboxSuite = &suite{
	dir: "internal/test/bench/queues", args: "-test.benchtime=1x -tasks=6000", needs: []program{postgreSQL},
	figures: []figure{
		{"", ours, "OutboxRate/clatter", "tasks/s", perSecond},
		{"", "River", "OutboxRate/river-InsertTx", "tasks/s", perSecond},
	},
}

var shardSuite = &suite{
	dir: "internal/test/bench", args: "-test.benchtime=1x",
	figures: []figure{
		{"first assignment", ours, "Shards/clatter", "first-s", "s"},
		{"first assignment", "etcd", "Shards/etcd", "first-s", "s"},
		{"median gap in a move", ours, "Shards/clatter", "gap-p50-ms", "ms"},
		{"median gap in a move", "etcd", "Shards/etcd", "gap-p50-ms", "ms"},
	},
}

var sagaSuite = &suite{
	dir: "internal/test/bench/sagas", wrapper: ".ci/with-postgresql", args: "-test.benchtime=1000x", needs: []program{postgreSQL, pgBouncer},
	figures: []figure{
		{"", ours, "Burst/clatter/callers=64", "sagas/s", perSecond},
		{"", "DBOS", "Burst/dbos/callers=64", "sagas/s", perSecond},
	},
}

var twoPhaseSuite = &suite{
	dir: "internal/test/external/databases", wrapper: ".ci/with-postgresql", args: "-test.benchtime=1x", needs: []program{postgreSQL, pgBouncer},
	figures: []figure{
		{"", ours, "TwoPhase/clients=64", "tx/s", perSecond},
		{"", "no coordinator", "TwoPhase/clients=64", "plain-tx/s", perSecond},
	},
}

var byzantineSuite = &suite{
	dir: "consensus/bft/replica/internal/engine", tags: "stock", args: "-test.benchtime=50x",
	figures: []figure{
		{"", ours, "Writes/callers=64/clatter", "writes/s", perSecond},
		{"", "CometBFT's example", "Writes/callers=64/kvstore", "writes/s", perSecond},
	},
}

var floorSuite = &suite{
	dir: "node", args: "-test.benchtime=50000x",
	figures: []figure{
		{"", ours, "Put/callers=64", "op/s", perSecond},
		{"", "three bare logs", "Floor/callers=64", "op/s", perSecond},
	},
}

var millionKeysSuite = &suite{
	dir: "internal/test/external/scale", args: "-test.benchtime=1x -size=1000000",
	figures: []figure{
		{"heap per voter", ours, "ManyKeys", "MiB/voter", "MiB"},
		{"restart of one", ours, "ManyKeys", "ready-s", "s"},
		{"longest lock call beside a snapshot", ours, "ManyKeys", "snapshot-longest-lock-ms", "ms"},
		{"beside deleting all", ours, "ManyKeys", "delete-longest-lock-ms", "ms"},
	},
}

var purgeSuite = &suite{
	dir: "internal/test/external/scale", args: "-test.benchtime=1x",
	figures: []figure{
		{"shrinks when idle after", ours, "Shrink/idle", "shrink-s", "s"},
		{"to", ours, "Shrink/idle", "shrunk-MiB", "MiB"},
	},
}

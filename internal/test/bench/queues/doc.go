// Package peers measures clatter's tasks beside other pools and queues, in one run.
// It runs on Linux:
//
//	for round in 1 2 3 4 5; do GOMAXPROCS=2 go test -bench . -benchtime 2s -v; done
//
// Take medians. A loop spreads the noise of the machine over all rows, where -count would repeat
// each on the spot. A figure whose unit begins with x is how many times as fast clatter was.
//
// Each row starts its servers on 127.0.0.1, with their files under TMPDIR, which has to be on a
// real disk, and stops them. Without redis-server or PostgreSQL their rows are skipped, and -v
// says so.
//
// # What is equal
//
// Every queue gets the same number of tasks of 100 bytes from 64 callers, each of which waits for
// its answer, while 192 handlers do nothing with them. The clock runs from the first submit until
// the store says that no task is unfinished. A tenth of an op goes before, and is not timed.
//
// # What is not
//
//	                   copies  when a submit returns     a batch is
//	clatter            3       synced by a majority      one commit
//	clatter, no Dir    3       in a majority's memory    one commit
//	asynq, everysec    1       synced within a second    not to be had: single calls
//	asynq, always      1       synced                    not measured
//	River              1       synced                    one COPY
//	JetStream, always  3       synced by a majority      publishes in flight together
//	JetStream, default 3       in files, not synced      publishes in flight together
//
// All copies share one disk and the same processors; GOMAXPROCS does not bind Redis and
// PostgreSQL. Callers of clatter are inside its nodes, which encrypt what they send; the others
// are reached by plain TCP. clatter and River keep finished tasks, asynq and JetStream delete them.
//
// River fetches no more tasks at once than it has free handlers, and its own benchmark has
// 2000 of those: try -handlers 2001. It records ends by a timer, which counts for much if -tasks
// is small.
package peers

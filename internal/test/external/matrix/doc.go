// Package matrix tests every public feature under every operating condition, in fake time.
// It contains only tests. A feature is a row, and a condition a column.
//
// A column declares the errors that it allows. Any other error breaks a promise, and so does a workload that has
// not recovered after 75 s. A test also fails if a public package has no row or a hard limit has no column.
//
//	go test                                                   one column
//	CLATTER_TESTS=all go test                                 four columns
//	go test -matrix.sample N                                  a tenth of the cells
//	go test -matrix.all                                       every cell
//	go test -run TestMatrix/sagas/full_keys -v -matrix.logs   one cell, with its logs
//
// A failure in late_nodes usually means that a timeout needs an allowance from package lag.
//
// testdata/red.txt lists each known fault and the promises that it breaks. A cell fails if it breaks an unlisted
// promise or keeps a listed one, so delete the paragraph of a fault that you fix.
//
// # Adding a row
//
// Copy row_sessions_test.go. Take the promises from the manual, refer to no column, and derive all names from the
// workload's name. Use check for what must hold now, eventually for what must hold at the end, and frees for a call
// that must work at a limit. serve and loop run background calls, and undone and mayRepeat allow for restores and
// lost leases. A promise of locks, elections or queues must also hold in their api rows. A cell must not depend on
// scheduling, so run a new row with -count 20.
//
// Two columns ask more of a row. For backlog, its whenFull says what its steps do while the memory is full, and the
// promise that it names in drains must hold before the backlog ends. In web_traffic, half of its steps are cancelled
// at a random moment, so a check that needs a call to succeed must allow for abandoned(ctx).
//
// # Columns
//
//	healthy, 200_names          There is no fault, with one name or 200.
//	full_LIMIT                  A hard limit is reached, and then freed or raised.
//	backlog                     A handler's fan-out keeps the memory full. One node restarts, and the backlog drains.
//	own_prefix                  The application's role has only its prefix. One node restarts.
//	policy_reload               That role is in a file, which changes, is emptied, and changes back.
//	rolling_restart             Each node calls Leave during its work, and restarts.
//	partition, no_quorum        One node, or each, is cut off for longer than its sessions last.
//	restore, restore_elsewhere  A backup is restored into the running cluster, or into a new one.
//	lost_majority               No node has a disk, and two of three voters are killed and restarted.
//	previous_version, upgrade   The current code runs the previous cluster version, and upgrades.
//	slow_link                   Bulk writes saturate a link of 100 kB/s.
//	late_nodes                  Every node, and then each follower, waits 300 ms for a processor.
//	web_traffic                 Requests keep arriving through a stall of 3 s and a change of leader, at a round trip
//	                            of 40 ms and with unsteady commits. Some are abandoned, as are half of the steps.
//	erasure                     The history and the log are erased every few seconds. The leader changes.
//	clock_forward, clock_back   The clock moves by 20 minutes while all nodes are down.
package matrix

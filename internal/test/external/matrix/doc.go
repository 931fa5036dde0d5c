// Package matrix tests every public feature under every operating condition, in fake time.
// It contains only tests; see docs/design/testing.md.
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
//	version_N, upgrade_from_N   The current code runs an older cluster version, and upgrades.
//	slow_link                   Bulk writes saturate a link of 100 kB/s.
//	late_nodes                  Every node, and then each follower, waits 300 ms for a processor.
//	web_traffic                 Requests keep arriving through a stall of 3 s. Some are abandoned, as are half of the steps.
//	clock_forward, clock_back   The clock moves by 20 minutes while all nodes are down.
package matrix

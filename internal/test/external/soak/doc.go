// Package soak checks the histories of the soak test, in which real processes use every feature under
// random faults. Power loss, delay, clock steps and real databases are not covered.
//
//	go -C internal/test/external test ./soak -run TestSoak -soak.duration 30m -timeout 60m
//
// It needs Linux, root, ip, nft and nsenter, and its network namespaces have no link to the host. A failure prints
// its seed and a directory, in which n3.2.jsonl and n3.2.log are the history and log of the second start of n3.
// -soak.seed N repeats the faults, though not their timing, and -soak.recheck DIR checks the histories again.
//
// Five processes form a cluster, and a sixth is a second site. The faults are kills, wiped disks, pauses,
// partitions and packet loss. At the end, the state must survive a restart of all nodes, a restore and Recover.
//
// Each process also makes bursts of up to 5,500 concurrent calls, and abandons up to half of them. None may be
// refused, and after the faults all those of a burst that are not abandoned must succeed.
//
// The program in worker is a node with its workload, package event defines what it records, and package
// cluster runs the workers and injects the faults. To add a feature, give it a workload in worker, a
// row in checkers, a kind in progress.go, and planted violations in the tests.
package soak

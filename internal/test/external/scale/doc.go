// Package scale has the benchmarks of a large state. They show that snapshots, backups, restarts
// and other work that grows with the state do not delay lock calls:
//
//	go -C internal/test/external test ./scale -run '^$' -bench . -benchtime 1x -size 1000000
//
// Three voters run in one process, with UDP on loopback and synced files. They share one garbage
// collector, so each is delayed by the memory of all three.
package scale

// Package fleettest tests whole nodes without data directories on a simulated platform, in fake time.
// It consists of tests only.
//
// TestSchedules draws a set-up and a few episodes from each seed. An episode combines faults, such as a
// partition or a failing store, with actions of the platform, such as a deploy or a crash. Every node
// competes for one lock and writes a key all the time, and the test checks what docs/design/forming.md promises:
//
//   - One lock has one holder, except while two groups cannot learn of each other, and for 30 s after that.
//   - With a backup store, tokens increase from one group to the next.
//   - Orderly events lose no acknowledged write.
//   - An empty group never replaces the one with the history.
//   - After the faults, all nodes become ready in one cluster, or ask for a reset of the voters that helps.
//
// A seed fixes the events but not the order of goroutines, so a failure may need several runs:
//
//	go -C internal/test/external test ./fleettest -run Schedules -schedules.first 17 -schedules.seeds 1 -count 5
package fleettest

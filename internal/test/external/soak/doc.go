// Package soak checks the histories of the soak test, in which real processes use every feature under
// random faults. See docs/design/testing.md.
//
// The program in worker is a node with its workload, package event defines what it records, and package
// cluster runs the workers and injects the faults. To add a feature, give it a workload in worker, a
// row in checkers, a kind in progress.go, and planted violations in the tests.
package soak

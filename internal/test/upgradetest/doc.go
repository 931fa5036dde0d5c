// Package upgradetest tests upgrades, rollbacks and finalization against a real build of each
// release, which it takes from the git history:
//
//	go test -tags upgrade ./internal/test/upgradetest
//
// Each node is a process of the program in the agent directory, on loopback and real files.
package upgradetest

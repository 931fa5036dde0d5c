// Package upgradetest checks the checkout against each release, whose source it takes from the git history:
//
//	.ci/upgrade-check -short   the newest release, without the slow tests; for every change
//	.ci/upgrade-check          everything
//
// Each node is a process of the program in the agent directory, on loopback and real files.
// docs/design/testing.md lists the checks, and says how to add a stored feature.
package upgradetest

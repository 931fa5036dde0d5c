// Package engine starts, connects and stops a node's bootstrap, client and voter. It also has the
// operations that need several of them: readiness, status, leaving, membership changes and
// finalizing the cluster version.
//
// It is a layer under package node. Applications need none of its names, which may change in any release.
//
// An [Engine] is safe for concurrent use. A failed disk ends the replica ([Engine.Err]) and not the
// node, whose client continues with the other voters.
package engine

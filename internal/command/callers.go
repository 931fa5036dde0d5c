package command

// These rules hold for every caller of a cluster: a node, another site, and a client in Byzantine mode.

// OutcomeLost reports whether r, as the answer to a command that was sent before, leaves it open whether that
// earlier attempt was applied before the session ended (protocol 25).
//
// A result with an N is about another session. That of the command then lives, so its answer counts for all
// attempts. A command that closes its session has reached its aim either way.
func OutcomeLost(op Op, r *Result) bool {
	return r.Code == NoSession && r.N == 0 && op != OpCloseSession
}

// StaleWithoutReplica returns the answer that a caller without a replica gives to a stale read by itself, if
// any. A QueryTurn is read stale only to save a round trip, which asking another node's replica would not.
func StaleWithoutReplica(q *Query) (r Result, answered bool) {
	return Result{Code: Unknown}, q.Kind == QueryTurn
}

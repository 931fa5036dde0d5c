package api

// AssumeClusterVersion makes the handlers of h's node, but not its replica, act as in a cluster of that version.
func AssumeClusterVersion(h *Handler, v int) {
	h.host.ClusterVersion = func() int { return v }
}

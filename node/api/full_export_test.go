package api

// AssumeClusterVersion makes the handler, but not its node, act as in a cluster of that version.
func AssumeClusterVersion(h *Handler, v int) {
	host := *h.host
	host.ClusterVersion = func() int { return v }
	h.host = &host
}

package doctor

// checkErasure warns of nodes whose files may hold deleted data beyond the limit erasure_seconds.
func (e *examination) checkErasure() {
	for _, v := range e.views {
		if v.Raft.ErasureOverdue == "" {
			continue
		}
		e.report(Warning, "erasure",
			"Remove the cause, and the node erases the data by itself. Do not delete its files; see docs/operate/security.md.",
			"The files of %s may hold deleted data beyond the limit \"erasure_seconds\": %s.", v.name, v.Raft.ErasureOverdue)
	}
}

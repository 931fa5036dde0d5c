package consensus

// leadership fills in the term, and the leader if this replica leads or follows one, which it
// reports. Raft's own answer is not enough: a learner never campaigns and a silenced replica gets no
// ticks, so both keep their last leader forever.
func (v *voter) leadership(s *Status) bool {
	view := v.view.Load()
	s.Term = max(s.Term, view.term)
	// Heartbeats may arrive while nothing that this node sends gets through.
	unheard := !view.elected && v.deaf.Load() && !v.behind.Load() && !v.engine.client.linked()
	if v.quiet.Load() || view.leaderSilent || unheard {
		return false
	}
	if s.Leader = v.peers.name(view.leader); view.leader == v.id {
		s.Leader = v.engine.cfg.Name
	}
	if s.Leader == "" {
		return false
	}
	s.Term = view.term
	if view.elected {
		s.Lag = map[string]uint64{}
		for id, lag := range view.lag {
			s.Lag[v.peers.name(id)] = lag
		}
	}
	return true
}

package consensus

// Status is what a node knows without asking anybody.
type Status struct {
	Leader  string // "" while none is known
	Term    uint64 // of that leader
	Founder string // who proposed the cluster; "" before the founding

	// Voters are in the order of their raft ids. While one is replaced the old and the new one
	// are there. Empty before the founding.
	Voters []string

	// Standbys follow the log without a vote, ready to replace a voter.
	Standbys []string

	// Tolerates is how many voters may fail before calls wait: at the leader of those that run
	// now, as far as it sees, elsewhere of all.
	Tolerates int

	Applied uint64            // index of the last entry applied here; 0 without a replica
	Hash    uint64            // of the state after it: equal on all replicas (R1)
	Lag     map[string]uint64 // at the leader: entries that each follower in touch lacks

	// DiskFull says that what is to be written waits for space on the disk of this node, or that a
	// snapshot found none within the last seconds.
	DiskFull bool

	Err error // why the replica has ended for good; see [Engine.Err]
}

// Status returns this node's view of the consensus. It does not block on anything
// remote.
func (e *Engine) Status() Status {
	s := Status{Voters: e.voterNames(), Standbys: e.standbyNames(), DiskFull: e.diskFull(), Err: e.Err()}
	if g := e.founder.genesis(); g != nil {
		s.Founder = nameOf(g, g.Founder)
	}
	s.Term, s.Leader, _ = e.client.compass.read()
	halves := [][]string{s.Voters}
	if v := e.replica(); v != nil {
		v.status(&s)
	}
	if v := e.member(); v != nil {
		halves = v.halves()
	}
	s.Tolerates = len(s.Voters)
	// While voters are replaced a majority of each half is needed, so that the weaker one counts.
	for _, half := range halves {
		s.Tolerates = min(s.Tolerates, s.spare(half))
	}
	return s
}

// spare returns how many of these voters may fail and leave a majority of them running.
func (s *Status) spare(voters []string) int {
	up := 0
	for _, name := range voters {
		if _, follows := s.Lag[name]; follows || s.Lag == nil || name == s.Leader {
			up++
		}
	}
	return max(0, up-len(voters)/2-1)
}

// status fills in what the replica knows. Its word on the leader replaces that of the compass,
// which keeps the last name until there is another one: raft knows when nobody leads.
func (v *voter) status(s *Status) {
	view := v.view.Load()
	s.Term, s.Leader = view.term, ""
	if s.Leader = v.peers.name(view.leader); view.leader == v.id {
		s.Leader = v.engine.cfg.Name
	}
	if view.elected || len(view.lag) > 0 {
		s.Lag = map[string]uint64{}
	}
	for id, lag := range view.lag {
		s.Lag[v.peers.name(id)] = lag
	}
	v.mu.RLock()
	defer v.mu.RUnlock()
	s.Applied, s.Hash = v.machine.Applied(), v.machine.Hash()
}

package node

import "slices"

func (c *Config) hasSeeds() bool { return len(c.Join) > 0 || c.Discover != nil }

// checkFounding refuses settings that could make two clusters of one, or lose the data unasked. It applies only
// where Dir holds no cluster, because a node that has one never bootstraps.
func (c *Config) checkFounding() error {
	otherSeeds := c.Discover != nil || slices.ContainsFunc(c.Join, func(seed string) bool { return !c.isOwnSeed(seed) })
	reachable := Config{Listen: c.Listen, Advertise: c.Advertise} // whatever its seeds, a node on loopback has only local peers
	forgets := c.Dir == "" && !reachable.loopback()

	switch {
	case c.Expect == 0 && !c.hasSeeds():
		return &ConfigError{Field: "Join", Reason: "it is not set, so each instance would form a cluster of its own: " +
			"set Join and Expect, or Expect 1 if this node is meant to start alone"}
	case c.Expect == 1 && c.FoundAlone:
		return nil
	case c.Expect == 1 && otherSeeds:
		return &ConfigError{Field: "Expect", Reason: "1 beside other seeds would found a cluster on every node: " +
			"set the number of nodes that found together, or 0 to join; FoundAlone if it is meant"}
	case c.Expect == 1 && forgets:
		return &ConfigError{Field: "Dir", Reason: "a founder that forgets its cluster founds another one at its next start: " +
			"set Dir; FoundAlone if it is meant"}
	case forgets && !c.InMemory && !c.NonVoter && (c.Expect > 0 || c.Backups.Store != nil):
		return &ConfigError{Field: "Dir", Reason: "it is not set, so a stop of all nodes would lose data: " +
			"set Dir to a directory on a persistent disk, or InMemory (CLATTER_IN_MEMORY=true) to run without disks; " +
			"such a cluster bootstraps again after a crash of all nodes, once every address in Join answers, " +
			"and with a backup store it serves only while it reaches that, unless JoinComplete promises that Join lists every running node"}
	}
	return nil
}

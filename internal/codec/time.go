package codec

import "math"

// ClockShift moves the times of a backup to the clock of the cluster that reads it: what was to
// be in an hour is in an hour.
type ClockShift struct {
	Then, Now uint64
	KeepReal  bool // real times are not moved, because the cluster continues the real time of the backup
}

// Rebase learns the clock of the backup and puts the present one in its place.
func (c *ClockShift) Rebase(clock *uint64) {
	if c != nil {
		c.Then, *clock = *clock, c.Now
	}
}

// ClusterTime codes a cluster time that a backup brings along; 0 is none.
func (c *Coder) ClusterTime(v *uint64) {
	c.Uint64(v)
	switch m := c.Shift; {
	case !c.Reading || m == nil || *v == 0:
	case *v >= m.Then:
		*v = m.Now + min(*v-m.Then, math.MaxUint64-m.Now)
	default: // what was longer ago than this cluster exists was at its beginning
		ago := m.Then - *v
		*v = max(m.Now, ago+1) - ago
	}
}

// RealTime codes a real time; 0 is none. Only a cluster at version 1 moves those of a backup.
func (c *Coder) RealTime(v *uint64) {
	if c.Shift != nil && c.Shift.KeepReal {
		c.Uint64(v)
		return
	}
	c.ClusterTime(v)
}

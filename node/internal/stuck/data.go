package stuck

import (
	"time"

	"github.com/clatter-go/clatter/internal/machine"
)

// largeShare is the fraction of the limit from which records that expire soon count even if they are renewed.
const largeShare = 8

// followData notices that the records outside tasks are being deleted, and that those which expire are renewed.
func (d *Detector) followData(o *machine.Occupancy) {
	if d.lasting.falls(dataBytes(o)-o.Expiring, o.Limit/notableShare) {
		d.moved = d.now
	}

	// The writes that have filled the cluster may go on for a while, and then stop.
	if d.expiring.isRenewed(o) && d.now > patience/2 {
		d.renewed = d.now
	}
}

// dataBytes returns the memory outside tasks.
func dataBytes(o *machine.Occupancy) int64 {
	n := o.Stored
	for _, q := range o.Queues {
		n -= q.Bytes + q.DeadBytes
	}
	return n
}

// freedSoon returns the memory that expiry is about to free. A small cache that is renewed frees none.
func (d *Detector) freedSoon(o *machine.Occupancy) int64 {
	bytes := o.Expiring + o.EndingWindows
	renewed := d.renewed != 0 && d.now-d.renewed < machine.ExpiryHorizon
	if renewed && bytes < o.Limit/largeShare {
		return 0
	}
	return bytes
}

// level follows an amount of memory, and tells a fall from ups and downs within a range. The zero value is ready.
type level struct {
	known  bool
	peak   int64 // the highest amount, give or take a notable one
	trough int64 // the lowest amount since the peak
}

// falls reports whether bytes is a new low. After a notable new high, it counts from there.
func (l *level) falls(bytes, notable int64) bool {
	switch {
	case !l.known, bytes >= l.peak+notable:
		*l = level{known: true, peak: bytes, trough: bytes}
	case bytes <= l.trough-smallBytes:
		l.trough = bytes
		return true
	}
	return false
}

// countdown follows the lifetime that is left to the records that expire soon.
type countdown struct {
	clock       time.Duration
	byteSeconds float64
}

// isRenewed reports whether writes have made up for at least half of the lifetime that has passed.
func (c *countdown) isRenewed(o *machine.Occupancy) bool {
	was := *c
	*c = countdown{clock: o.Clock, byteSeconds: o.ByteSeconds}

	passed := float64(o.Expiring+o.EndingWindows) * (c.clock - was.clock).Seconds()
	return was.clock != 0 && passed > 0 && c.byteSeconds > was.byteSeconds-passed/2
}

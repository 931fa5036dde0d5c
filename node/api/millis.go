package api

import (
	"math"
	"time"
)

const maxMillis = 1 << 42 // about 140 years

// fromMillis saturates at maxMillis.
func fromMillis[T uint32 | uint64](ms T) time.Duration {
	return time.Duration(min(uint64(ms), maxMillis)) * time.Millisecond
}

// pauseOf converts a pause_key_ms. The longest duration is an indefinite pause.
func pauseOf(ms uint64) time.Duration {
	if ms >= maxMillis {
		return math.MaxInt64
	}
	return fromMillis(ms)
}

func toMillis(d time.Duration) uint32 { return uint32(min(max(d.Milliseconds(), 0), math.MaxUint32)) }

// waitLimit converts a wait_ms for [Handler.wait]. A shorter wait could end before the cluster's first answer.
func waitLimit(ms *uint32) time.Duration {
	if ms == nil {
		return 0
	}
	return max(fromMillis(*ms), time.Second)
}

// validFor returns the time until deadline as the caller counts it: from before it sent the request.
// The time that the request has spent here is discounted, because clock rates may differ by a tenth.
func (c *caller) validFor(deadline time.Time) uint32 {
	now := time.Now()
	if !deadline.After(now) {
		return 0
	}
	return toMillis(now.Sub(c.arrived)/10*9 + deadline.Sub(now))
}

// reliableUntil returns until when a caller may rely on a lease that this node ends at start+lease.
func reliableUntil(start time.Time, lease time.Duration) time.Time { return start.Add(lease / 10 * 8) }

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

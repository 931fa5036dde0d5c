package fairkeys

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

func (s *throttle) Fields(k *codec.Coder) {
	if codec.Optional(k, &s.own) {
		s.own.Fields(k)
	}
	k.RealTime(&s.paused)
	k.RealTime(&s.erasing)
	k.RealTime(&s.onTime)
	k.Uint64(&s.rate.Every)
	k.Uint64(&s.rate.Burst)
	k.Uint64(&s.epoch)
	k.Bool(&s.asleep)
}

// Write writes the throttles for a snapshot. all may be nil.
func (all *Keys) Write(k *codec.Coder) {
	if all == nil {
		k.Uint64(new(uint64))
		k.Count(0)
		return
	}

	k.Uint64(&all.epoch)
	table.WriteMap(k, &all.saved, all.throttles, func(k *codec.Coder, key string, s *throttle) any {
		k.String(&key)
		s.Fields(k)
		return nil
	})
}

// Read reads what Write has written, after the tasks. all may be nil, so open returns the account of a key.
func (all *Keys) Read(k *codec.Coder, open func(key string) *Account) {
	var epoch uint64
	k.Uint64(&epoch)
	for n := k.Count(0); n > 0 && k.Err == nil; n-- {
		var key string
		var s throttle
		k.String(&key)
		s.Fields(k)

		c := open(key)
		if key == "" || c.throttle != nil || s.epoch > epoch {
			k.Fail("throttle of a fair key")
			return
		}
		c.change().set(s)
		all = c.keys
	}

	if all != nil {
		all.setEpoch(epoch)
	}
}

// set gives the throttle the stored fields of another.
func (s *throttle) set(from throttle) {
	s.setAlarm(0)
	asleep := from.asleep
	from.account, from.wakes, from.asleep = s.account, 0, s.asleep
	*s = from
	s.setAsleep(asleep)
	s.arm()
}

// PassOn copies the pauses, the overrides and the recent starts into a backup that is being restored, whose accounts
// open returns. The backup keeps what a key does not have now. The restore has changed real time from was to now.
// all may be nil.
func (all *Keys) PassOn(open func(key string) *Account, was, now uint64) {
	if all == nil {
		return
	}

	convert := func(at uint64) uint64 {
		if at == Never {
			return Never
		}
		return table.Later(now, at-was)
	}

	for key, s := range all.throttles { // in any order: heaps are ordered by what is in them (R1)
		to := open(key).change()
		merged := *to
		if s.own != nil {
			merged.own = s.own
		}
		if s.paused > was {
			merged.paused = convert(s.paused)
		}
		if s.onTime > was {
			merged.onTime, merged.rate = convert(s.onTime), s.rate
		}
		merged.asleep = true // until its review
		to.set(merged)
	}
}

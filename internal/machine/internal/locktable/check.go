package locktable

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// Check verifies L1 to L3, and the sums that commands rely on instead of counting.
func (l *Table) Check() error {
	idle := l.limit.Idle
	if l.shared.ClusterVersion >= version.Second { // a lowered limit is reached over several entries
		idle = 1<<64 - 1
	}
	var tied, delays, together uint64
	for i := range l.names {
		for one := range l.names[i].from("") {
			n, err := one.check(l)
			if err != nil {
				return err
			}
			tied += n
			if one.delay() != nil {
				delays++
			}
		}
		if err := l.names[i].check(idle); err != nil {
			return err
		}
	}
	timers := delays
	var all []*Requester
	l.sessions.Each(func(s *Requester) { all = append(all, s) })
	for _, s := range all {
		waits := 0
		for _, r := range s.requests {
			if r.detail().timer != nil {
				timers++
			}
			if !r.held() {
				waits++
			}
			if !r.held() && (r.detail().timer != nil || r.detail().ending) {
				return fmt.Errorf("L1: a wait for %q is to end as a hold", r.lock.name)
			}
			if !r.held() && r.detail().places != nil {
				together++
			}
		}
		if waits != s.waits {
			return fmt.Errorf("L3: session %x waits for %d names and is counted as waiting for %d", uint64(s.ID), waits, s.waits)
		}
	}
	if delays != l.delays || timers != uint64(len(l.timers)) || together != l.together {
		return fmt.Errorf("L1: %d locks are delayed, %d timers are set, %d waits are for several locks: counted as %d, %d, %d",
			delays, timers, together, l.delays, len(l.timers), l.together)
	}
	requests, bytes := l.checkSums()
	if tied != requests {
		return fmt.Errorf("L3: the lines have %d requests and the sessions %d", tied, requests)
	}
	if requests != l.requests || bytes != l.bytes {
		return fmt.Errorf("locks: %d requests of %d bytes are counted as %d of %d", requests, bytes, l.requests, l.bytes)
	}
	return nil
}

// check returns how many requests a lock has.
func (k *lock) check(l *Table) (tied uint64, err error) {
	if k.first != nil && k.first.ready() {
		return 0, fmt.Errorf("L1: %q has room for the first of %d who wait", k.name, k.waiting)
	}
	var last *request
	given := map[uint64]bool{}
	for h := k.holder; h != nil; last, h = h, h.next {
		if why := k.checkHolder(h, given); why != "" {
			return 0, fmt.Errorf("%s: %q is held with token %d, the last one was %d", why, k.name, h.token, k.last)
		}
		if !h.tied(k, l) {
			return 0, fmt.Errorf("L3: %q is held by a session that is not open", k.name)
		}
		tied++
	}
	if tied != uint64(k.held) {
		return 0, fmt.Errorf("L1: %q has %d holders and is counted as having %d", k.name, tied, k.held)
	}
	if len(given) != int(k.given) {
		return 0, fmt.Errorf("L1: %d permits of %q are held and counted as %d", len(given), k.name, k.given)
	}
	if k.holder != nil && k.holder.prev != last {
		return 0, fmt.Errorf("L1: the holders of %q end elsewhere", k.name)
	}
	var prev *request
	for r := k.first; r != nil; prev, r = r, r.next {
		if r.ahead() != prev || r.held() || prev != nil && prev.detail().score < r.detail().score {
			return 0, fmt.Errorf("L1: the line of %q is out of order", k.name)
		}
		if !r.tied(k, l) {
			return 0, fmt.Errorf("L3: a session that is not open waits for %q", k.name)
		}
		tied++
	}
	if k.tail() != prev {
		return 0, fmt.Errorf("L1: the line of %q ends elsewhere", k.name)
	}
	return tied, nil
}

// checkHolder says what is wrong with one of those who have a lock beside the others. The
// holders of a lock have its last token, all of them or the one. Those of a semaphore have
// one each, growing, and no number of a permit twice: given has those of the ones before.
func (k *lock) checkHolder(h *request, given map[uint64]bool) string {
	if k.space != command.SpaceSemaphore {
		if h.token != k.last || h.token == 0 {
			return "L2"
		}
		if h.next != nil && !(h.shared && h.next.shared) {
			return "L1"
		}
		return ""
	}
	if h.token > k.last || h.token == 0 || h.next != nil && h.next.token <= h.token {
		return "L2"
	}
	for _, s := range h.detail().slots {
		if given[s] {
			return "L1"
		}
		given[s] = true
	}
	return ""
}

// tied reports whether a place belongs to a request of a session that is open or being cleaned up.
func (r *request) tied(k *lock, l *Table) bool {
	if r.lock != k || l.sessions.Known(r.session.ID) != r.session {
		return false
	}
	whole := r.session.requests[r.seq]
	return whole == r || whole != nil && slices.Contains(whole.detail().places, r)
}

// CheckInherited verifies that an earlier process has left only holds that the present one may ask for,
// and waits that are being removed.
func (s *Requester) CheckInherited() error {
	for _, r := range s.requests {
		abandoned := !r.held() && (s.Suspended || r.orphaned())
		if abandoned && r.seq > s.handover.waits || command.BootOf(r.seq) > s.Boot {
			return fmt.Errorf("L3: session %x of boot %d waits for nobody: %d", uint64(s.ID), s.Boot, r.seq)
		}
	}
	return nil
}

package sim

// clock is a monotonic clock with a rate of its own, in thousandths of real time. Only differences
// are comparable: each has begun at another time.
type clock struct{ rate, offset uint64 }

// newClock prefers the ends of what the promises allow: there nothing is to spare.
func (w *world) newClock() clock {
	rate := w.between(900, 1100)
	if w.chance(2) || w.cfg.narrow {
		rate = []uint64{900, 1100}[w.rnd.IntN(2)]
	}
	return clock{rate: rate, offset: w.upTo(1000 * second)}
}

// read returns what the clock shows at real time now.
func (c clock) read(now uint64) uint64 { return c.offset + now/1000*c.rate + now%1000*c.rate/1000 }

// real returns how much real time passes while the clock advances by d, at least.
func (c clock) real(d uint64) uint64 { return (d*1000 + c.rate - 1) / c.rate }

// schedule is the heap of events to come, by time and then by age: two at one time come in the
// order in which they were planned, or a seed would not repeat. It is made by hand, because
// container/heap allocates for each event.
type schedule struct {
	heap []event
	seq  uint64
}

// event is something that will happen. seq tells the age of those of one time.
type event struct {
	at, seq uint64
	act     func()
}

func (e *event) before(o *event) bool { return e.at < o.at || e.at == o.at && e.seq < o.seq }

func (s *schedule) push(at uint64, act func()) {
	s.seq++
	h := append(s.heap, event{at, s.seq, act})
	for i := len(h) - 1; i > 0 && h[i].before(&h[(i-1)/2]); i = (i - 1) / 2 {
		h[i], h[(i-1)/2] = h[(i-1)/2], h[i]
	}
	s.heap = h
}

// pop clears the place that becomes free, or the heap would keep everything alive
// that its event refers to.
func (s *schedule) pop() (event, bool) {
	h := s.heap
	if len(h) == 0 {
		return event{}, false
	}
	top := h[0]
	last := len(h) - 1
	h[0], h[last] = h[last], event{}
	h = h[:last]
	for i := 0; ; {
		least := i
		for _, c := range [...]int{2*i + 1, 2*i + 2} {
			if c < len(h) && h[c].before(&h[least]) {
				least = c
			}
		}
		if least == i {
			break
		}
		h[i], h[least] = h[least], h[i]
		i = least
	}
	s.heap = h
	return top, true
}

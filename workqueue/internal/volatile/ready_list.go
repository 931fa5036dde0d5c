package volatile

import "time"

// readyList holds the ready records of a shard in the order in which they became ready.
type readyList struct{ first, last *record }

// readyLink is a record's place in a readyList.
type readyLink struct {
	prev, next *record
	since      int64 // Unix ns
}

func (l *readyList) push(r *record, since int64) {
	r.ready = readyLink{prev: l.last, since: since}
	if l.last == nil {
		l.first = r
	} else {
		l.last.ready.next = r
	}
	l.last = r
}

func (l *readyList) remove(r *record) {
	prev, next := r.ready.prev, r.ready.next
	if prev == nil {
		l.first = next
	} else {
		prev.ready.next = next
	}
	if next == nil {
		l.last = prev
	} else {
		next.ready.prev = prev
	}
	r.ready = readyLink{}
}

// oldest returns how long the first record has been ready, or 0.
func (l *readyList) oldest(now time.Time) time.Duration {
	if l.first == nil {
		return 0
	}
	return time.Duration(max(now.UnixNano()-l.first.ready.since, 0))
}

package ui

// appendBounded appends v and drops the oldest elements beyond limit.
func appendBounded[T any](s []T, v T, limit int) []T {
	s = append(s, v)
	return s[max(0, len(s)-limit):]
}

// recent is a map that forgets the name that was used longest ago when it is full.
type recent[T any] struct {
	limit   int
	uses    uint64
	entries map[string]*recentEntry[T]
}

type recentEntry[T any] struct {
	value T
	used  uint64
}

// use returns the value of a name, which is zero if the name is new.
func (r *recent[T]) use(name string) *T {
	e := r.entries[name]
	if e == nil {
		if r.entries == nil {
			r.entries = map[string]*recentEntry[T]{}
		}
		if len(r.entries) >= r.limit {
			r.evict()
		}
		e = &recentEntry[T]{}
		r.entries[name] = e
	}
	r.uses++
	e.used = r.uses
	return &e.value
}

func (r *recent[T]) get(name string) (v T) {
	if e := r.entries[name]; e != nil {
		v = e.value
	}
	return v
}

func (r *recent[T]) evict() {
	oldest, used := "", r.uses+1
	for name, e := range r.entries {
		if e.used < used {
			oldest, used = name, e.used
		}
	}
	delete(r.entries, oldest)
}

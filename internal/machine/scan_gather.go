package machine

import (
	"encoding/binary"
	"iter"
	"sort"
)

// Scanned gathers the pages of a scan, in their order. The zero value has none.
//
// It keeps the entries encoded, in sorted runs: a million small ones take about a third of what
// their structs would, and the garbage collector has no pointers to follow.
type Scanned struct {
	runs  []scanRun
	after string
}

// scanRun is the new entries of one page, and the later changes of the keys from first to the next run.
type scanRun struct {
	first   string
	encoded []byte
	changed map[string]*KeyEntry // nil values are deletions
}

// Add takes the next page.
func (s *Scanned) Add(p *KeyList) {
	if p.After < s.after {
		s.cut(p.After)
	}
	fresh := sort.Search(len(p.Entries), func(i int) bool { return p.Entries[i].Key > s.after })
	for _, e := range p.Entries[:fresh] {
		e.Value = cloned(e.Value) // or it would keep the whole page in memory
		s.change(e.Key, &e)
	}
	for _, e := range p.Gone {
		s.change(e.Key, nil)
	}
	s.append(p.Entries[fresh:])
	s.after = p.After
}

// append adds a run of entries that follow s.after.
func (s *Scanned) append(entries []KeyEntry) {
	if len(entries) == 0 {
		return
	}
	size := 0
	for i := range entries {
		size += len(entries[i].Key) + len(entries[i].Value) + 5*binary.MaxVarintLen64
	}
	k := coder{b: make([]byte, 0, size)}
	for i := range entries {
		entries[i].fields(&k)
	}
	if len(k.b) < size-size/16 {
		k.b = cloned(k.b)
	}
	s.runs = append(s.runs, scanRun{first: entries[0].Key, encoded: k.b})
}

func (s *Scanned) change(key string, e *KeyEntry) {
	if len(s.runs) == 0 {
		s.runs = []scanRun{{}}
	}
	r := &s.runs[max(sort.Search(len(s.runs), func(i int) bool { return s.runs[i].first > key })-1, 0)]
	if r.changed == nil {
		r.changed = map[string]*KeyEntry{}
	}
	r.changed[key] = e
}

// cut drops the entries behind a key.
func (s *Scanned) cut(after string) {
	n := max(sort.Search(len(s.runs), func(i int) bool { return s.runs[i].first > after })-1, 0)
	var kept []KeyEntry
	if n < len(s.runs) {
		s.runs[n].each(func(e KeyEntry) bool {
			if e.Key <= after {
				kept = append(kept, e)
			}
			return e.Key < after
		})
	}
	clear(s.runs[n:])
	s.runs, s.after = s.runs[:n], after
	s.append(kept)
}

// each yields the present entries of the run in order, and reports whether yield took all.
func (r *scanRun) each(yield func(KeyEntry) bool) bool {
	changed := sortedKeys(r.changed)
	k := coder{b: r.encoded, reading: true}
	for len(k.b) > 0 || len(changed) > 0 {
		var e KeyEntry
		stored := len(k.b) > 0
		if stored {
			e.fields(&k)
		}
		replaced := false
		for ; len(changed) > 0 && (!stored || changed[0] <= e.Key); changed = changed[1:] {
			replaced = changed[0] == e.Key
			if now := r.changed[changed[0]]; now != nil && !yield(*now) {
				return false
			}
		}
		if stored && !replaced && !yield(e) {
			return false
		}
	}
	return true
}

// Drain yields what there was at the revision of the last page, by name. It lets go of the entries
// as it yields them, so s is empty afterwards.
func (s *Scanned) Drain() iter.Seq[KeyEntry] {
	return func(yield func(KeyEntry) bool) {
		runs := s.runs
		*s = Scanned{}
		for i := range runs {
			if !runs[i].each(yield) {
				return
			}
			runs[i] = scanRun{}
		}
	}
}

package command

import (
	"iter"
	"maps"
	"slices"
	"sort"

	"github.com/clatter-go/clatter/internal/codec"
)

// Scanned gathers the pages of a scan, in their order. The zero value has none.
//
// It keeps the pages as they came and decodes an entry when it yields it. So a scan takes little more
// memory than its keys and values, and leaves the garbage collector no pointers to follow.
type Scanned struct {
	runs  []scanRun
	after string
}

// scanRun is the new entries of one page, and the later changes of the keys from first to the next run.
type scanRun struct {
	first   string
	encoded []byte               // elements of a list of KeyEntry
	changed map[string]*KeyEntry // nil values are deletions
}

// Add takes the next page, an encoded KeyList, which it keeps. It returns the After and More of the page.
func (s *Scanned) Add(page []byte) (after string, more bool, err error) {
	k := new(codec.Reader(page, 0))
	n := k.Count(0)
	entries := k.Rest()
	var changed []KeyEntry
	for i := 0; i < n && k.Err == nil; i++ {
		one, key := k.NextElement(), []byte(nil)
		whole := one
		one.Bytes(&key)
		if string(key) <= s.after && len(changed) == i {
			var e KeyEntry
			e.Fields(&whole)
			e.Value = append([]byte(nil), e.Value...) // the page may have nothing else worth keeping
			changed, entries = append(changed, e), k.Rest()
		}
		var number uint64
		one.Bytes(&key)
		for range 3 {
			one.Uint64(&number)
		}
		if one.Err != nil {
			return "", false, one.Err
		}
	}
	entries = entries[:len(entries)-len(k.Rest())]
	var gone []KeyEntry
	codec.List(k, &gone)
	k.String(&after)
	k.Bool(&more)
	if k.Err != nil {
		return "", false, k.Err
	}

	if after < s.after {
		s.cut(after)
	}
	for i := range changed {
		s.change(changed[i].Key, &changed[i])
	}
	for i := range gone {
		s.change(gone[i].Key, nil)
	}
	s.append(entries)
	s.after = after
	return after, more, nil
}

// append adds a run of entries that follow all others.
func (s *Scanned) append(encoded []byte) {
	r := scanRun{encoded: encoded}
	if !r.each(func(e KeyEntry) bool { r.first = e.Key; return false }) {
		s.runs = append(s.runs, r)
	}
}

// runOf returns the place of the run that a key belongs to.
func (s *Scanned) runOf(key string) int {
	return max(sort.Search(len(s.runs), func(i int) bool { return s.runs[i].first > key })-1, 0)
}

func (s *Scanned) change(key string, e *KeyEntry) {
	if len(s.runs) == 0 {
		s.runs = []scanRun{{}}
	}
	r := &s.runs[s.runOf(key)]
	if r.changed == nil {
		r.changed = map[string]*KeyEntry{}
	}
	r.changed[key] = e
}

// cut drops the entries behind a key.
func (s *Scanned) cut(after string) {
	n, kept := s.runOf(after), &codec.Coder{}
	if n < len(s.runs) {
		s.runs[n].each(func(e KeyEntry) bool {
			if e.Key <= after {
				kept.Element(&e)
			}
			return e.Key < after
		})
	}
	clear(s.runs[n:])
	s.runs = s.runs[:n]
	s.append(kept.Written())
}

// each yields the present entries of the run in order, and reports whether yield took all.
func (r *scanRun) each(yield func(KeyEntry) bool) bool {
	changed := slices.Sorted(maps.Keys(r.changed))
	k := codec.Reader(r.encoded, 0)
	for k.Remaining() > 0 || len(changed) > 0 {
		var e KeyEntry
		stored := k.Remaining() > 0
		if stored {
			one := k.NextElement()
			e.Fields(&one)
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

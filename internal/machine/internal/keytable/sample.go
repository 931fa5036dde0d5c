package keytable

import "iter"

// Sample yields one record of every step in a row, and visits only the pages of the others. It reuses the Record, and
// the table must not change meanwhile.
func (t *Table) Sample(step int) iter.Seq[*Record] {
	const scatter = 2654435761 // a prime, so that the samples follow no period of the records
	return func(yield func(*Record) bool) {
		var r Record
		var taken, next, passed uint64
		pagesOf(t).Ascend(func(s span) bool {
			for next < passed+uint64(s.count) {
				s.read(int(next-passed), &r)
				if !yield(&r) {
					return false
				}
				taken++
				next = taken*uint64(step) + taken*scatter%uint64(step)
			}
			passed += uint64(s.count)
			return true
		})
	}
}

package oncetable

import "github.com/clatter-go/clatter/internal/codec"

// In a snapshot, subjects are numbered from 1 in the order of their first results. Only that result is followed by
// the subject's name, and by whether it is void.

// Fields codes the results, the oldest first.
func (w *Window) Fields(k *codec.Coder) {
	n := k.Count(w.Len())
	if k.Reading {
		w.read(k, n)
		return
	}

	records, voids := w.records.view(), w.subjects.voids
	k.Defer(func(k *codec.Coder) {
		numbers := map[*subject]uint64{nil: 0}
		for r := range records {
			if !k.Yield() {
				return
			}
			number, known := numbers[r.subject]
			if !known {
				number = uint64(len(numbers))
				numbers[r.subject] = number
			}
			r.fields(k, &number)
			if !known {
				r.subject.write(k, voids)
			}
		}
	})
}

func (w *Window) read(k *codec.Coder, n int) {
	all := []*subject{nil}
	for i := 0; i < n && k.Err == nil; i++ {
		var r record
		var number uint64
		k.Recycle()
		r.fields(k, &number)

		if number == uint64(len(all)) {
			all = append(all, w.subjects.read(k))
		}
		if number >= uint64(len(all)) {
			k.Fail("once key of no subject")
			return
		}
		r.subject = all[number]
		w.push(&r)
	}
}

func (r *record) fields(k *codec.Coder, subject *uint64) {
	var hashes [len(r.id) + len(r.digest)]byte
	b := append(append(hashes[:0], r.id[:]...), r.digest[:]...)
	k.Bytes(&b)
	if len(b) != len(hashes) {
		k.Fail("hash of a once key")
		return
	}
	r.id, r.digest = nameID(b), shortSum(b[len(r.id):])

	k.ClusterTime(&r.clock)
	k.RealTime(&r.real)
	k.Bytes(&r.result)
	k.Uint64(subject)
}

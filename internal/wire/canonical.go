package wire

import (
	"bytes"
	"slices"
)

// Canonical returns b with the entries of all maps in one order, for digests: [Marshal] writes those of
// a Go map as they come, which is another way each time. What is not msgpack is returned as it is.
func Canonical(b []byte) []byte {
	if Check(b, MaxElements) != nil {
		return b
	}
	out, _ := canonical(make([]byte, 0, len(b)), b)
	return out
}

// canonical appends the first value of b, which was checked, and returns what is behind it.
func canonical(out, b []byte) (all, rest []byte) {
	w := walk{rest: b, budget: MaxElements}
	head, values := w.next()
	out, rest = append(out, head...), w.rest
	if !isMap(head[0]) {
		for range values {
			out, rest = canonical(out, rest)
		}
		return out, rest
	}
	entries := make([][]byte, values/2)
	for i := range entries {
		entries[i], rest = canonical(nil, rest)
		entries[i], rest = canonical(entries[i], rest)
	}
	slices.SortFunc(entries, bytes.Compare)
	return append(out, bytes.Join(entries, nil)...), rest
}

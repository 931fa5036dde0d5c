package vfs

// pageBytes is the unit in which a file of a volatile [Mem] grows. One slice would be copied as it grows.
const pageBytes = 64 << 10

// NewVolatile returns the storage of a node without a data directory. It is a [Mem] that is never
// crashed, so it keeps no durable second copy of its files, and frees a removed file at once.
func NewVolatile() *Mem {
	m := NewMem()
	m.volatile = true
	return m
}

// pages are the bytes of a file in a volatile [Mem]. Bytes beyond the end of a page are zero.
type pages [][]byte

func (p *pages) write(b []byte, at int64) {
	for len(b) > 0 {
		n, from := int(at/pageBytes), int(at%pageBytes)
		for len(*p) <= n {
			*p = append(*p, nil)
		}
		page, to := (*p)[n], min(from+len(b), pageBytes)
		if n > 0 && page == nil { // only a small file is worth growing in steps
			page = make([]byte, 0, pageBytes)
		}
		page = append(page, make([]byte, max(to-len(page), 0))...)
		copied := copy(page[from:], b[:to-from])
		(*p)[n], b, at = page, b[copied:], at+int64(copied)
	}
}

func (p pages) read(b []byte, at int64) {
	for len(b) > 0 {
		n, from := int(at/pageBytes), int(at%pageBytes)
		part, copied := b[:min(len(b), pageBytes-from)], 0
		if n < len(p) && from < len(p[n]) {
			copied = copy(part, p[n][from:])
		}
		clear(part[copied:])
		b, at = b[len(part):], at+int64(len(part))
	}
}

// cut drops the bytes from size on.
func (p *pages) cut(size int64) {
	n, end := int(size/pageBytes), int(size%pageBytes)
	if n < len(*p) {
		clear((*p)[n+1:])
		*p = (*p)[:n+1]
		(*p)[n] = (*p)[n][:min(end, len((*p)[n]))]
	}
}

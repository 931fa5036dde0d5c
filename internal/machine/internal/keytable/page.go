package keytable

import (
	"slices"
)

// A page is split above maxRecords, and merged with a neighbour when it falls below minRecords.
const (
	maxRecords = 64
	minRecords = 12
)

// page holds adjacent records. Cells are appended to data and never move within it: to reclaim those
// of deleted records, the others are copied to a new array.
type page struct {
	data   []byte
	blobs  []blob
	count  int
	live   int // bytes of the cells in order
	shared int // bytes of data that a frozen table may read
	epoch  uint64
	order  [maxRecords]uint16 // offsets in data, sorted by position
}

// blob has the parts of a record that are too long for its cell. They are replaced, never written to.
type blob struct {
	key   string
	value []byte
}

func (b blob) unused() bool { return b.key == "" && b.value == nil }

func (p *page) cell(i int) cell { return p.data[p.order[i]:] }

func (p *page) position(i int) position {
	c := p.cell(i)
	if c[atFlags]&longKey != 0 {
		return position{c.rank(), p.blobs[c[atBlob]].key}
	}
	return position{c.rank(), c.key()}
}

// search returns the index of the first record that is not before at.
func (p *page) search(at position) (i int, found bool) {
	for end := p.count; i < end; {
		if mid := (i + end) / 2; p.position(mid).less(at) {
			i = mid + 1
		} else {
			end = mid
		}
	}
	return i, i < p.count && p.position(i) == at
}

func (p *page) read(i int, r *Record) {
	c := p.cell(i)
	c.numbers(r)
	r.Key, r.Value = c.key(), c.value()
	if c[atFlags]&longKey != 0 {
		r.Key = p.blobs[c[atBlob]].key
	}
	if c[atFlags]&longValue != 0 {
		r.Value = p.blobs[c[atBlob]].value
	}
}

// write stores all of r but a short key.
func (p *page) write(c cell, r *Record) {
	c.setNumbers(r)
	copy(c.value(), r.Value)
	if c[atFlags]&longKey != 0 {
		p.blobs[c[atBlob]].key = r.Key // shared with the indexes
	}
	if c[atFlags]&longValue != 0 {
		p.blobs[c[atBlob]].value = r.Value
	}
}

// overwrite reuses the cell of record i for r, if it has the same layout and is not shared.
func (p *page) overwrite(i int, h header, r *Record) bool {
	c := p.cell(i)
	h[atBlob] = c[atBlob]
	if header(c) != h || int(p.order[i]) < p.shared {
		return false
	}
	p.write(c, r)
	return true
}

func (p *page) insert(i int, h header, r *Record) {
	size := cell(h[:]).size()
	if len(p.data)+size > cap(p.data) {
		p.compact(size)
	}
	copy(p.order[i+1:], p.order[i:p.count])
	p.order[i] = uint16(len(p.data))
	p.data, p.count, p.live = p.data[:len(p.data)+size], p.count+1, p.live+size
	c := p.cell(i)
	copy(c, h[:])
	copy(c[headerBytes:], r.Key[:h[atKeyLen]])
	if c.hasBlob() {
		free := slices.IndexFunc(p.blobs, blob.unused)
		if free < 0 {
			if n := len(p.blobs); n == cap(p.blobs) { // append would grow beyond what a page can use
				p.blobs = append(make([]blob, 0, min(2*n+1, maxRecords)), p.blobs...)
			}
			free, p.blobs = len(p.blobs), append(p.blobs, blob{})
		}
		c[atBlob] = byte(free)
	}
	p.write(c, r)
}

func (p *page) remove(i int) {
	c := p.cell(i)
	if c.hasBlob() {
		p.blobs[c[atBlob]] = blob{}
	}
	copy(p.order[i:], p.order[i+1:p.count])
	p.count, p.live = p.count-1, p.live-c.size()
}

// slack is the free space that a new array gets. Twice as much must stay below what the machine's
// memory estimate allows for each key.
func slack(live, records int) int { return min(live/2, 64*records) }

// trim gives back memory if much of the array is unused.
func (p *page) trim() {
	if cap(p.data)-p.live > 2*slack(p.live, p.count)+maxCellBytes {
		p.compact(0)
	}
}

// compact moves the records to a new array with room for at least extra bytes.
func (p *page) compact(extra int) {
	*p = pack(p.sources(make([]source, 0, maxRecords)), p.epoch, extra)
}

// source is a record that is to be copied to another page.
type source struct {
	cell cell
	page *page
}

func (p *page) sources(all []source) []source {
	for i := range p.count {
		c := p.cell(i)
		all = append(all, source{c[:c.size()], p})
	}
	return all
}

func pack(all []source, epoch uint64, extra int) page {
	p, blobs := page{count: len(all), epoch: epoch}, 0
	for _, s := range all {
		p.live += len(s.cell)
		if s.cell.hasBlob() {
			blobs++
		}
	}
	p.data, p.blobs = make([]byte, 0, p.live+max(extra, slack(p.live, p.count))), make([]blob, 0, blobs)
	for i, s := range all {
		p.order[i] = uint16(len(p.data))
		p.data = append(p.data, s.cell...)
		if s.cell.hasBlob() {
			p.cell(i)[atBlob] = byte(len(p.blobs))
			p.blobs = append(p.blobs, s.page.blobs[s.cell[atBlob]])
		}
	}
	return p
}

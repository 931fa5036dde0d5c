package codec

import "bytes"

// RecordID identifies a record, by its address, its name or its number.
type RecordID struct {
	Addr   any
	Name   string
	Number uint64
}

// Image is a table as it was at a Freeze.
type Image struct {
	// Current writes a record as it is now. link leads to the records that follow it, in a table that
	// has lists; ok is false if the record does not belong to the table. nil after release.
	Current func(k *Coder, id RecordID) (link any, ok bool)

	Newer   func(RecordID) bool      // optional: the record was added since, so a slow view need not grow by it
	Saved   map[RecordID]SavedRecord // unless Numbered
	Version uint8

	// Numbered says that each record has a number that never changes and is never reused, and that records which
	// change together have close numbers. They are then saved side by side, which spares most cache misses in a large table.
	// A view must write such a record only once in each pass, because the image forgets it in the last one.
	Numbered bool
	pages    map[uint64]*[pageRecords]SavedRecord
	done     map[uint64]uint64 // a bit for each number that the last pass has written

	// Splice is optional. It calls [Splice] with the encoding that Current has just written and the values that it may share.
	Splice func(id RecordID, encoded []byte) *Spliced

	scratch Coder
	arena   []byte // holds the bytes of the records that were saved last
}

const (
	pageRecords = 8
	maxArena    = 64 << 10
)

// Save keeps a record as it is now, unless it was saved already or the view has no use for it.
func (im *Image) Save(id RecordID) {
	if _, saved := im.saved(id); saved || !im.needs(id) {
		return
	}

	im.scratch = Writer(im.scratch.Buf[:0], im.Version)
	link, ok := im.Current(&im.scratch, id)
	record := SavedRecord{Link: link, OK: ok}
	if im.Splice != nil {
		record.spliced = im.Splice(id, im.scratch.Written())
	}
	if record.spliced == nil {
		record.Bytes = im.keep(im.scratch.Written())
	}

	if !im.Numbered {
		if im.Saved == nil {
			im.Saved = map[RecordID]SavedRecord{}
		}
		im.Saved[id] = record
		return
	}

	n := id.Number
	page := im.pages[n/pageRecords]
	if page == nil {
		if im.pages == nil {
			im.pages = map[uint64]*[pageRecords]SavedRecord{}
		}
		page = new([pageRecords]SavedRecord)
		im.pages[n/pageRecords] = page
	}
	page[n%pageRecords] = record
}

// needs reports whether the view has yet to write a record.
func (im *Image) needs(id RecordID) bool {
	if im.Newer != nil && im.Newer(id) {
		return false
	}
	if im.done == nil {
		return true
	}
	n := id.Number
	return im.done[n/64]&(1<<(n%64)) == 0
}

// forget frees a record that the last pass has written. A slow view would otherwise hold a whole backlog
// that was worked off meanwhile.
func (im *Image) forget(n uint64) {
	if im.done == nil {
		im.done = map[uint64]uint64{}
	}
	im.done[n/64] |= 1 << (n % 64)
	if page := im.pages[n/pageRecords]; page != nil {
		page[n%pageRecords] = SavedRecord{}
	}
}

// keep returns a copy of b, which is not nil.
func (im *Image) keep(b []byte) []byte {
	if len(b) > maxArena/8 {
		return bytes.Clone(b)
	}
	if cap(im.arena)-len(im.arena) <= len(b) {
		im.arena = make([]byte, 0, min(2*(cap(im.arena)+len(b))+1, maxArena))
	}
	at := len(im.arena)
	im.arena = append(im.arena, b...)
	return im.arena[at:]
}

func (im *Image) saved(id RecordID) (record SavedRecord, ok bool) {
	if len(im.pages) > 0 {
		n := id.Number
		if page := im.pages[n/pageRecords]; page != nil {
			record = page[n%pageRecords]
		}
	} else if len(im.Saved) > 0 {
		record = im.Saved[id]
	}
	return record, record.Bytes != nil || record.spliced != nil
}

// Size grows with the number of saved records.
func (im *Image) Size() int { return len(im.Saved) + len(im.pages)*pageRecords }

// Write writes a record as it was at the Freeze.
func (im *Image) Write(k *Coder, key RecordID) (link any, ok bool) {
	old, saved := im.saved(key)
	if im.Numbered && k.View != nil && k.View.lastPass {
		im.forget(key.Number)
	}
	if saved {
		k.Buf = old.spliced.AppendTo(append(k.Buf, old.Bytes...))
		return old.Link, old.OK
	}
	return im.Current(k, key)
}

// Link is Write without the bytes.
func (im *Image) Link(k *Coder, key RecordID) (link any, ok bool) {
	at := len(k.Buf)
	link, ok = im.Write(k, key)
	k.Buf = k.Buf[:at]
	return link, ok
}

// SavedRecord is the result of Image.Current before a record's first change.
type SavedRecord struct {
	Bytes []byte
	Link  any
	OK    bool

	spliced *Spliced // replaces Bytes, unless it is nil
}

package codec

// RecordID identifies a record, by its address or its name.
type RecordID struct {
	Addr any
	Name string
}

// Image is a table as it was at a Freeze.
type Image struct {
	// Current writes a record as it is now. link leads to the records that follow it, in a table that
	// has lists; ok is false if the record does not belong to the table. nil after release.
	Current func(k *Coder, id RecordID) (link any, ok bool)

	Newer   func(RecordID) bool // optional: the record was added since, so a slow view need not grow by it
	Saved   map[RecordID]SavedRecord
	Version uint8
}

// Write writes a record as it was at the Freeze.
func (im *Image) Write(k *Coder, key RecordID) (link any, ok bool) {
	if len(im.Saved) > 0 {
		if old, saved := im.Saved[key]; saved {
			k.Buf = append(k.Buf, old.Bytes...)
			return old.Link, old.OK
		}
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
}

package table

import (
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
)

// Barrier is the write barrier of one table: it has an image of the table for each open [codec.View].
//
// A command calls BeforeWrite ahead of the first change to anything that a snapshot stores of a record.
// Queries never call it.
type Barrier struct{ images []*codec.Image }

// Freeze returns an image of the table. Without a view that changes nothing.
func (b *Barrier) Freeze(k *codec.Coder, current func(*codec.Coder, codec.RecordID) (link any, ok bool)) *codec.Image {
	im := &codec.Image{Current: current, Version: k.Version}
	if k.View != nil {
		k.View.Images = append(k.View.Images, im)
	}
	b.Share(k, im)
	return im
}

// Share makes b one more barrier of an image.
func (b *Barrier) Share(k *codec.Coder, im *codec.Image) {
	if k.View != nil {
		b.open()
		b.images = append(b.images, im)
	}
}

// open reports whether a view still needs the table, and drops the images of those that have ended.
func (b *Barrier) open() bool {
	for i := len(b.images) - 1; i >= 0; i-- {
		if last := len(b.images) - 1; b.images[i].Current == nil {
			b.images[i], b.images = b.images[last], b.images[:last]
		}
	}
	return len(b.images) > 0
}

// BeforeWrite saves a record that is about to change, unless it was saved already.
func (b *Barrier) BeforeWrite(record any) {
	if len(b.images) > 0 {
		b.save(codec.RecordID{Addr: record})
	}
}

// BeforeWriteNumber is BeforeWrite for a table whose records are [codec.Image.Numbered].
func (b *Barrier) BeforeWriteNumber(n uint64) {
	if len(b.images) > 0 {
		b.save(codec.RecordID{Number: n})
	}
}

func (b *Barrier) save(key codec.RecordID) {
	b.open()
	for _, im := range b.images {
		im.Save(key)
	}
}

// WriteEach writes a part of each record, where each has a barrier of its own for that part.
func WriteEach[T any](k *codec.Coder, records []*T, saved func(*T) *Barrier, part func(*codec.Coder, *T)) {
	im := new(Barrier).Freeze(k, func(k *codec.Coder, id codec.RecordID) (any, bool) { part(k, id.Addr.(*T)); return nil, true })
	for _, r := range records {
		saved(r).Share(k, im)
	}
	k.Defer(func(k *codec.Coder) {
		for i := 0; i < len(records) && k.Yield(); i++ {
			im.Write(k, codec.RecordID{Addr: records[i]})
		}
	})
}

// MapBarrier is the barrier of a map. Adding and deleting a name are changes, too.
type MapBarrier struct{ Barrier }

// BeforeWrite saves the entry of a name that is about to change.
func (b *MapBarrier) BeforeWrite(name string) {
	if len(b.images) > 0 {
		b.save(codec.RecordID{Name: name})
	}
}

// MapImage is the image of a map.
type MapImage struct {
	*codec.Image
	size   int                     // of the map at the Freeze
	live   func(func(string) bool) // the names in the map
	sorted []string
}

// Names returns the names that the map had at the Freeze, in order. The map changes during pauses. Go
// still visits each entry that stays, and any other entry has been saved by the barrier.
func (im *MapImage) Names(k *codec.Coder) []string {
	if im.sorted != nil {
		return im.sorted
	}

	var names []string
	k.Unlocked(func() { names = make([]string, 0, im.size+im.size/32) }) // a few are found in both places
	for name := range im.live {
		if _, saved := im.Saved[codec.RecordID{Name: name}]; !saved {
			names = append(names, name)
		}
		if !k.Yield() {
			return nil
		}
	}

	for id, old := range im.Saved {
		if old.OK {
			names = append(names, id.Name)
		}
		if !k.Yield() {
			return nil
		}
	}

	k.Unlocked(func() {
		slices.Sort(names)
		im.sorted = slices.Compact(names)
	})
	im.Newer = func(id codec.RecordID) bool {
		_, found := slices.BinarySearch(im.sorted, id.Name)
		return !found
	}
	return im.sorted
}

// WriteAll writes the entries in the order of their names.
func (im *MapImage) WriteAll(k *codec.Coder) {
	for _, name := range im.Names(k) {
		if !k.Yield() {
			return
		}
		im.Write(k, codec.RecordID{Name: name})
	}
}

// FreezeMap returns an image of a map. current writes one entry, as for [codec.Image].
func FreezeMap[V any](k *codec.Coder, b *MapBarrier, m map[string]V, current func(*codec.Coder, string, V) (link any)) *MapImage {
	return &MapImage{
		size: len(m),
		Image: b.Freeze(k, func(k *codec.Coder, id codec.RecordID) (any, bool) {
			v, ok := m[id.Name]
			if !ok {
				return nil, false
			}
			return current(k, id.Name, v), true
		}),
		live: func(yield func(string) bool) {
			for name := range m {
				if !yield(name) {
					return
				}
			}
		},
	}
}

// WriteMap writes the size of a map and its entries.
func WriteMap[V any](k *codec.Coder, b *MapBarrier, m map[string]V, current func(*codec.Coder, string, V) (link any)) {
	k.Count(len(m))
	if len(m) > 0 {
		k.Defer(FreezeMap(k, b, m, current).WriteAll)
	}
}

// SliceBarrier tells a table of records that never change whether a view reads its array.
type SliceBarrier struct{ views Barrier }

// Freeze notes that the view of k, if it has one, reads the array.
func (s *SliceBarrier) Freeze(k *codec.Coder) {
	s.views.Freeze(k, func(*codec.Coder, codec.RecordID) (any, bool) { return nil, false })
}

// Shared reports whether a view still reads the array.
func (s *SliceBarrier) Shared() bool { return len(s.views.images) > 0 && s.views.open() }

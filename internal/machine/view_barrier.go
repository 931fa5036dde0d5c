package machine

import (
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
)

// barrier is the write barrier of one table: it has an image of the table for each open [codec.View].
//
// A command calls before ahead of the first change to anything that a snapshot stores of a record.
// Queries never call it.
type barrier struct{ images []*codec.Image }

// nameBarrier is the barrier of a map. Adding and deleting a name are changes, too.
type nameBarrier struct{ barrier }

// freeze returns an image of the table. For [Machine.Encode] that changes nothing.
func (b *barrier) freeze(k *codec.Coder, current func(*codec.Coder, codec.RecordID) (link any, ok bool)) *codec.Image {
	im := &codec.Image{Current: current, Version: k.Version}
	if k.View != nil {
		k.View.Images = append(k.View.Images, im)
	}
	b.share(k, im)
	return im
}

// share makes b one more barrier of an image.
func (b *barrier) share(k *codec.Coder, im *codec.Image) {
	if k.View != nil {
		b.open()
		b.images = append(b.images, im)
	}
}

// open reports whether a view still needs the table, and drops the images of those that have ended.
func (b *barrier) open() bool {
	for i := len(b.images) - 1; i >= 0; i-- {
		if last := len(b.images) - 1; b.images[i].Current == nil {
			b.images[i], b.images = b.images[last], b.images[:last]
		}
	}
	return len(b.images) > 0
}

// before saves a record that is about to change, unless it was saved already.
func (b *barrier) before(record any) {
	if len(b.images) > 0 {
		b.save(codec.RecordID{Addr: record})
	}
}

func (b *nameBarrier) before(name string) {
	if len(b.images) > 0 {
		b.save(codec.RecordID{Name: name})
	}
}

func (b *barrier) save(key codec.RecordID) {
	b.open()
	for _, im := range b.images {
		if _, saved := im.Saved[key]; saved || im.Newer != nil && im.Newer(key) {
			continue
		}
		if im.Saved == nil {
			im.Saved = map[codec.RecordID]codec.SavedRecord{}
		}
		k := &codec.Coder{Buf: make([]byte, 0, 64), Version: im.Version}
		link, ok := im.Current(k, key)
		im.Saved[key] = codec.SavedRecord{Bytes: k.Buf, Link: link, OK: ok}
	}
}

// nameImage is the image of a map.
type nameImage struct {
	*codec.Image
	size   int                     // of the map at the Freeze
	live   func(func(string) bool) // the names in the map
	sorted []string
}

// freezeMap returns an image of a map. current writes one entry, as for [codec.Image].
func freezeMap[V any](k *codec.Coder, b *nameBarrier, m map[string]V, current func(*codec.Coder, string, V) (link any)) *nameImage {
	return &nameImage{
		size: len(m),
		Image: b.freeze(k, func(k *codec.Coder, id codec.RecordID) (any, bool) {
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

// names returns the names that the map had at the Freeze, in order. The map changes during pauses. Go
// still visits each entry that stays, and any other entry has been saved by the barrier.
func (im *nameImage) names(k *codec.Coder) []string {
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

// writeAll writes the entries in the order of their names.
func (im *nameImage) writeAll(k *codec.Coder) {
	for _, name := range im.names(k) {
		if !k.Yield() {
			return
		}
		im.Write(k, codec.RecordID{Name: name})
	}
}

// writeMap writes the size of a map and its entries.
func writeMap[V any](k *codec.Coder, b *nameBarrier, m map[string]V, current func(*codec.Coder, string, V) (link any)) {
	if k.Count(len(m)); len(m) > 0 {
		k.Defer(freezeMap(k, b, m, current).writeAll)
	}
}

// sharing tells a table of records that never change whether a view reads its array.
type sharing struct{ views barrier }

func (s *sharing) freeze(k *codec.Coder) {
	s.views.freeze(k, func(*codec.Coder, codec.RecordID) (any, bool) { return nil, false })
}

func (s *sharing) shared() bool { return len(s.views.images) > 0 && s.views.open() }

// changing is the write barrier of a session.
func (s *session) changing() {
	if s.saved != nil {
		s.saved.before(s)
	}
}

// changing is the write barrier of a lock, with its holds and waits.
func (l *locks) changing(k *lock) { l.of(k.space).saved.before(k) }

// changingRequest is the write barrier of all locks that a hold or wait is for.
func (l *locks) changingRequest(r *request) {
	if r.more == nil || r.more.places == nil {
		l.changing(r.lock)
		return
	}
	for _, p := range r.more.places {
		l.changing(p.lock)
	}
}

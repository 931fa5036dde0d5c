package machine

import "slices"

// barrier is the write barrier of one table: it has an image of the table for each open [View].
//
// A command calls before ahead of the first change to anything that a snapshot stores of a record.
// Queries never call it.
type barrier struct{ images []*image }

// nameBarrier is the barrier of a map. Adding and deleting a name are changes, too.
type nameBarrier struct{ barrier }

// recordID identifies a record, by its address or its name.
type recordID struct {
	at   any
	name string
}

// image is a table as it was at a Freeze.
type image struct {
	// current writes a record as it is now. link leads to the records that follow it, in a table that
	// has lists; ok is false if the record does not belong to the table. nil after release.
	current func(k *coder, id recordID) (link any, ok bool)

	newer   func(recordID) bool // optional: the record was added since, so a slow view need not grow by it
	old     map[recordID]oldRecord
	version uint8
}

// oldRecord is the result of image.current before a record's first change.
type oldRecord struct {
	bytes []byte
	link  any
	ok    bool
}

// freeze returns an image of the table. For [Machine.Encode] that changes nothing.
func (b *barrier) freeze(k *coder, current func(*coder, recordID) (link any, ok bool)) *image {
	im := &image{current: current, version: k.version}
	if k.view != nil {
		k.view.images = append(k.view.images, im)
	}
	b.share(k, im)
	return im
}

// share makes b one more barrier of an image.
func (b *barrier) share(k *coder, im *image) {
	if k.view != nil {
		b.open()
		b.images = append(b.images, im)
	}
}

// open reports whether a view still needs the table, and drops the images of those that have ended.
func (b *barrier) open() bool {
	for i := len(b.images) - 1; i >= 0; i-- {
		if last := len(b.images) - 1; b.images[i].current == nil {
			b.images[i], b.images = b.images[last], b.images[:last]
		}
	}
	return len(b.images) > 0
}

// before saves a record that is about to change, unless it was saved already.
func (b *barrier) before(record any) {
	if len(b.images) > 0 {
		b.save(recordID{at: record})
	}
}

func (b *nameBarrier) before(name string) {
	if len(b.images) > 0 {
		b.save(recordID{name: name})
	}
}

func (b *barrier) save(key recordID) {
	b.open()
	for _, im := range b.images {
		if _, saved := im.old[key]; saved || im.newer != nil && im.newer(key) {
			continue
		}
		if im.old == nil {
			im.old = map[recordID]oldRecord{}
		}
		k := &coder{b: make([]byte, 0, 64), version: im.version}
		link, ok := im.current(k, key)
		im.old[key] = oldRecord{k.b, link, ok}
	}
}

// write writes a record as it was at the Freeze.
func (im *image) write(k *coder, key recordID) (link any, ok bool) {
	if len(im.old) > 0 {
		if old, saved := im.old[key]; saved {
			k.b = append(k.b, old.bytes...)
			return old.link, old.ok
		}
	}
	return im.current(k, key)
}

// link is write without the bytes.
func (im *image) link(k *coder, key recordID) (link any, ok bool) {
	at := len(k.b)
	link, ok = im.write(k, key)
	k.b = k.b[:at]
	return link, ok
}

// nameImage is the image of a map.
type nameImage struct {
	*image
	size   int                     // of the map at the Freeze
	live   func(func(string) bool) // the names in the map
	sorted []string
}

// freezeMap returns an image of a map. current writes one entry, as for [image].
func freezeMap[V any](k *coder, b *nameBarrier, m map[string]V, current func(*coder, string, V) (link any)) *nameImage {
	return &nameImage{
		size: len(m),
		image: b.freeze(k, func(k *coder, id recordID) (any, bool) {
			v, ok := m[id.name]
			if !ok {
				return nil, false
			}
			return current(k, id.name, v), true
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
func (im *nameImage) names(k *coder) []string {
	if im.sorted != nil {
		return im.sorted
	}
	var names []string
	k.unlocked(func() { names = make([]string, 0, im.size+im.size/32) }) // a few are found in both places
	for name := range im.live {
		if _, saved := im.old[recordID{name: name}]; !saved {
			names = append(names, name)
		}
		if !k.pause() {
			return nil
		}
	}
	for id, old := range im.old {
		if old.ok {
			names = append(names, id.name)
		}
		if !k.pause() {
			return nil
		}
	}
	k.unlocked(func() {
		slices.Sort(names)
		im.sorted = slices.Compact(names)
	})
	im.newer = func(id recordID) bool {
		_, found := slices.BinarySearch(im.sorted, id.name)
		return !found
	}
	return im.sorted
}

// writeAll writes the entries in the order of their names.
func (im *nameImage) writeAll(k *coder) {
	for _, name := range im.names(k) {
		if !k.pause() {
			return
		}
		im.write(k, recordID{name: name})
	}
}

// writeMap writes the size of a map and its entries.
func writeMap[V any](k *coder, b *nameBarrier, m map[string]V, current func(*coder, string, V) (link any)) {
	if k.count(len(m)); len(m) > 0 {
		k.later(freezeMap(k, b, m, current).writeAll)
	}
}

// sharing tells a table of records that never change whether a view reads its array.
type sharing struct{ views barrier }

func (s *sharing) freeze(k *coder) {
	s.views.freeze(k, func(*coder, recordID) (any, bool) { return nil, false })
}

func (s *sharing) shared() bool { return len(s.views.images) > 0 && s.views.open() }

// changing is the write barrier of a task.
func (x *task) changing() { x.queue.savedTasks.before(x) }

// changing is the write barrier of an owner and its list of workers.
func (o *owner) changing() { o.saved.before(o) }

// changing is the write barrier of a worker and the start of its claims. w may be nil.
func (w *worker) changing() {
	if w != nil {
		w.owner.saved.before(w)
	}
}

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

package wire

import (
	"reflect"
	"slices"
	"time"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// binding walks an encoding together with its Go value, to find the time.Time of each timestamp.
type binding struct {
	cursor
	size  int
	zones zones
	sets  bool // the zones are given to the value, instead of being taken from it

	// These count only structs that the reader's type shows to be structs.
	firstStruct int   // an offset, or -1
	absent      []int // the offsets of keys
	findsAbsent bool
}

// addFromValue adds the notes that the type of v does not tell: its zones and its absent fields.
func (a *annotation) addFromValue(p parsed, v reflect.Value, t *valueType) {
	b := binding{rest: p.body, size: len(p.body), firstStruct: -1, findsAbsent: t.embedsPointer}
	var times []*time.Time
	if t.timed && !t.embedsPointer && t.layout.isStruct() && !t.layout.asArray {
		times = typedTimes(make([]*time.Time, 0, 16), v, t.layout)
	}

	if len(times) > 0 && len(times) == p.times {
		b.firstStruct, b.zones = 0, make(zones, p.times)
		for i, at := range times {
			b.zones[i] = zoneOf(*at)
		}
	} else {
		b.zones = slices.Repeat(zones{noZone}, p.times)
		b.visit(v, t.layout, true)
	}

	a.absent = b.absent
	if note := b.zones.note(); note != "" && b.firstStruct >= 0 {
		a.add(b.firstStruct, []string{note})
	} else {
		a.trailer = note
	}
}

// setZones gives the times of v, which was decoded from t, their zones. count is their number. wasZero says that v has
// no others.
func (t *translation) setZones(v reflect.Value, of *valueType, count int, wasZero bool) {
	all := parseZones(t.zones)
	if of.timed && wasZero && (len(all) == 1 || !t.reordered) {
		if times := typedTimes(make([]*time.Time, 0, 16), v, of.layout); len(times) == count {
			for i, at := range times {
				*at = all.of(i).apply(*at)
			}
			return
		}
	}

	b := binding{rest: t.body, zones: all, sets: true}
	b.visit(v, of.layout, false)
}

// visit steps over the encoding of v, and reports whether it has changed v. typed is false inside an interface or a
// key.
func (b *binding) visit(v reflect.Value, l *layout, typed bool) (changed bool) {
	if !isContainer(b.rest[0]) && !hasZone(b.rest) {
		b.next()
		return false
	}

	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		if v.Kind() == reflect.Interface && !v.IsNil() {
			if v.Elem().Type() == timeType {
				break
			}
			l, typed = layoutOf(v.Elem().Type()), false
		}
		v = v.Elem()
	}

	offset := b.size - len(b.rest)
	head, values := b.next()
	switch {
	case !v.IsValid():
	case hasZone(head):
		return b.visitTime(v)
	case l == nil:
	case isMap(head[0]) && l.isStruct():
		if typed && b.firstStruct < 0 {
			b.firstStruct = offset
		}
		return b.visitFields(v, l, values/2, typed)
	case isMap(head[0]) && l.kind == reflect.Map:
		return b.visitEntries(v, l, values/2, typed)
	case isArray(head[0]) && l.kind != reflect.Map:
		return b.visitItems(v, l, values, typed)
	}
	b.skip(values)
	return false
}

// visitTime follows the timestamp of v.
func (b *binding) visitTime(v reflect.Value) (changed bool) {
	if !v.CanInterface() {
		return false
	}
	t, isTime := reflect.TypeAssert[time.Time](v)
	if !isTime {
		return false
	}
	if !b.sets {
		b.zones[b.times-1] = zoneOf(t)
		return false
	}

	moved := b.zones.of(b.times - 1).apply(t)
	switch {
	case moved.Location() == t.Location() || !v.CanSet():
		return false
	case v.Kind() == reflect.Interface:
		v.Set(reflect.ValueOf(moved))
	default:
		field, _ := reflect.TypeAssert[*time.Time](v.Addr()) // which saves the allocation of Set
		*field = moved
	}
	return true
}

func (b *binding) visitFields(v reflect.Value, l *layout, count int, typed bool) (changed bool) {
	next := 0
	for range count {
		offset := b.size - len(b.rest)
		_, f := b.takeKey(l, next)
		if f == nil {
			b.skip(1)
			continue
		}
		next = f.number + 1

		mayBeAbsent := b.findsAbsent && typed && b.rest[0] == msgpcode.Nil
		if !mayBeAbsent && !isContainer(b.rest[0]) && !hasZone(b.rest) {
			b.next()
			continue
		}
		member, err := v.FieldByIndexErr(f.Index)
		if err != nil && mayBeAbsent {
			b.absent = append(b.absent, offset)
		}
		changed = b.visit(member, f.layout, typed) || changed
	}
	return changed
}

func (b *binding) visitItems(v reflect.Value, l *layout, count int, typed bool) (changed bool) {
	for i := range count {
		var item reflect.Value
		if !l.isStruct() && i < v.Len() {
			item = v.Index(i)
		} else if i < len(l.fields) {
			item, _ = v.FieldByIndexErr(l.fields[i].Index) // it stays invalid behind a nil pointer
		}
		changed = b.visit(item, l.item(i), typed) || changed
	}
	return changed
}

func (b *binding) visitEntries(v reflect.Value, l *layout, count int, typed bool) (changed bool) {
	keys := keyFinder{of: v}
	for range count {
		before := b.cursor
		encoded := b.take()
		b.skip(1)
		if b.times == before.times && (!b.findsAbsent || l.elem == nil) {
			continue
		}
		key := keys.find(encoded)
		if !key.IsValid() || !v.MapIndex(key).IsValid() {
			continue
		}

		// The entries of a map cannot be changed in place.
		b.cursor = before
		newKey, elem := settableCopy(key, v.Type().Key()), settableCopy(v.MapIndex(key), v.Type().Elem())
		keyChanged := b.visit(newKey, l.key, false)
		if keyChanged {
			v.SetMapIndex(key, reflect.Value{})
		}
		if b.visit(elem, l.elem, typed) || keyChanged {
			v.SetMapIndex(newKey, elem)
			changed = true
		}
	}
	return changed
}

func settableCopy(v reflect.Value, t reflect.Type) reflect.Value {
	c := reflect.New(t).Elem()
	c.Set(v)
	return c
}

// keyFinder finds the keys of a Go map by their encodings.
type keyFinder struct {
	of  reflect.Value
	all map[string]reflect.Value
}

// find returns an invalid value if no key has that encoding, or several.
func (k *keyFinder) find(encoded []byte) reflect.Value {
	if k.of.Type().Key() == reflect.TypeFor[string]() {
		return reflect.ValueOf(string(content(encoded)))
	}
	if k.all == nil && k.of.CanInterface() {
		k.all = map[string]reflect.Value{}
		for key := range k.of.Seq() {
			addOnce(k.all, key.Interface(), key)
		}
	}
	return k.all[string(encoded)]
}

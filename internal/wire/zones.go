package wire

import (
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A msgpack timestamp has no zone. One note lists the zones of all times that are not zero, in the order of the encoding, as in
// "$zones:Z*3,3600,". An item is an offset in seconds, Z for time.UTC, or empty for none. It may have a count, and the
// last one holds for all that remain.

// zone is an offset in seconds, or one of these.
type zone int32

const (
	noZone zone = math.MinInt32 + iota // the time arrives in the reader's zone
	utcZone
)

func zoneOf(t time.Time) zone {
	if t.Location() == time.UTC {
		return utcZone
	}
	_, offset := t.Zone()
	return zone(offset)
}

// apply returns t, which is in the local zone, in z. As in encoding/json, it stays local if the offset is the same.
func (z zone) apply(t time.Time) time.Time {
	switch {
	case z == noZone || t.IsZero():
		return t
	case z == utcZone:
		return t.UTC()
	}
	if _, local := t.Zone(); local == int(z) {
		return t
	}
	return t.In(time.FixedZone("", int(z)))
}

// zones has an element for each such time of a value. Further ones share the last.
type zones []zone

func (all zones) of(timestamp int) zone {
	if len(all) == 0 {
		return noZone
	}
	return all[min(timestamp, len(all)-1)]
}

// note returns "" if no time has a zone.
func (all zones) note() string {
	if !slices.ContainsFunc(all, func(z zone) bool { return z != noZone }) {
		return ""
	}

	text, first := append(make([]byte, 0, 32), zonesNote...), 0
	for i, z := range all {
		if z != all[first] {
			text, first = append(appendRun(text, all[first], i-first), ','), i
		}
	}
	return string(appendRun(text, all[first], 1))
}

func appendRun(text []byte, z zone, count int) []byte {
	if z == utcZone {
		text = append(text, 'Z')
	} else if z != noZone {
		text = strconv.AppendInt(text, int64(z), 10)
	}
	if count > 1 {
		text = strconv.AppendInt(append(text, '*'), int64(count), 10)
	}
	return text
}

// parseZones reads a note, which may be "". A damaged item is no zone.
func parseZones(note string) (all zones) {
	list, found := strings.CutPrefix(note, zonesNote)
	if !found {
		return nil
	}

	for item := range strings.SplitSeq(list, ",") {
		item, times, repeated := strings.Cut(item, "*")
		z, count := noZone, 1
		if item == "Z" {
			z = utcZone
		} else if offset, err := strconv.ParseInt(item, 10, 32); err == nil {
			z = zone(offset)
		}
		if repeated {
			count, _ = strconv.Atoi(times)
		}
		for range min(count, MaxElements-len(all)) {
			all = append(all, z)
		}
	}
	return all
}

// typedTimes appends the times of an addressable value that are not zero, in the order of its type. It looks into no map
// and no interface. If it finds as many as an encoding has, no [binding] is needed, which costs several times as much.
func typedTimes(found []*time.Time, v reflect.Value, l *layout) []*time.Time {
	for i := 0; i < MaxDepth && v.Kind() == reflect.Pointer; i++ {
		v = v.Elem()
	}

	switch {
	case !v.CanAddr():
	case l == nil:
		if t, isTime := reflect.TypeAssert[*time.Time](v.Addr()); isTime && !t.IsZero() {
			found = append(found, t)
		}
	case l.isStruct():
		for _, f := range l.timed {
			if member, err := v.FieldByIndexErr(f.Index); err == nil {
				found = typedTimes(found, member, f.layout)
			}
		}
	case l.kind != reflect.Map:
		for i := range v.Len() {
			found = typedTimes(found, v.Index(i), l.elem)
		}
	}
	return found
}

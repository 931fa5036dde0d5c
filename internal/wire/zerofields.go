package wire

import (
	"cmp"
	"encoding/binary"
	"reflect"
	"strings"
)

// WithoutZeroFields returns b, the encoding of v, without the struct fields that have their zero value,
// at any depth. A digest of it stays the same when a type gains or loses such a field. The entries of
// Go maps, pointers to a zero value, and values that encode themselves are kept.
func WithoutZeroFields(b []byte, v any) []byte {
	if Check(b, MaxElements) != nil {
		return b
	}
	out, _ := prune(make([]byte, 0, len(b)), b, reflect.ValueOf(v))
	return out
}

// prune appends the first value of b, which was checked, and returns what is behind it. v is the Go
// value that it encodes; if v is invalid, nothing is removed.
func prune(out, b []byte, v reflect.Value) (all, rest []byte) {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}

	w := walk{rest: b, budget: MaxElements}
	head, values := w.next()
	rest = w.rest
	// A type that encodes itself need not follow its Go structure, so nothing is removed from it.
	if values > 0 && v.IsValid() && way(v.Type(), 0) >= 0 {
		v = reflect.Value{}
	}

	if !isMap(head[0]) {
		out = append(out, head...)
		list := (v.Kind() == reflect.Slice || v.Kind() == reflect.Array) && v.Len() == values
		for i := range values {
			var element reflect.Value
			if list {
				element = v.Index(i)
			}
			out, rest = prune(out, rest, element)
		}
		return out, rest
	}

	members, start, kept := membersByKey(v), len(out), uint32(0)
	out = append(out, 0xdf, 0, 0, 0, 0) // a map whose length is filled in below
	for range values / 2 {
		keyAt := len(out)
		out, rest = prune(out, rest, reflect.Value{})
		member, valueAt := members[string(out[keyAt:])], len(out)
		out, rest = prune(out, rest, member)
		emptyStruct := member.Kind() == reflect.Struct && string(out[valueAt:]) == "\xdf\x00\x00\x00\x00"
		if v.Kind() == reflect.Struct && member.IsValid() && (member.IsZero() || emptyStruct) {
			out = out[:keyAt]
		} else {
			kept++
		}
	}

	binary.BigEndian.PutUint32(out[start+1:], kept)
	return out, rest
}

// membersByKey returns the fields of a struct or the values of a map by their encoded keys. A key that
// is ambiguous has an invalid value.
func membersByKey(v reflect.Value) map[string]reflect.Value {
	members := map[string]reflect.Value{}
	add := func(key any, member reflect.Value) {
		if b, err := Marshal(key); err == nil {
			if _, twice := members[string(b)]; twice {
				member = reflect.Value{}
			}
			members[string(b)] = member
		}
	}
	if v.Kind() == reflect.Map && v.CanInterface() {
		for key, member := range v.Seq2() {
			add(key.Interface(), member)
		}
	} else if v.Kind() == reflect.Struct {
		for _, f := range reflect.VisibleFields(v.Type()) {
			name, _, _ := strings.Cut(f.Tag.Get("msgpack"), ",")
			if name == "-" || (!f.IsExported() && !f.Anonymous) {
				continue
			}
			member, err := v.FieldByIndexErr(f.Index)
			if err != nil { // of a nil embedded pointer
				member = reflect.Zero(f.Type)
			}
			add(cmp.Or(name, f.Name), member)
		}
	}
	return members
}

package wire

import (
	"fmt"
	"hash/fnv"
	"io"
	"reflect"
	"slices"
	"time"
)

// Shape returns a hash of a type's structure. Two types of the same shape decode the same bytes,
// also in different programs, unless they are opaque: a part of them decodes itself.
func Shape(t reflect.Type) (shape uint64, opaque bool) {
	h := fnv.New64a()
	opaque = describeType(h, t, map[reflect.Type]bool{})
	return h.Sum64(), opaque
}

// describeType writes all that decides which encodings a type accepts, and reports whether code of
// the program has a say in that.
func describeType(w io.Writer, t reflect.Type, seen map[reflect.Type]bool) (opaque bool) {
	_, _ = fmt.Fprintf(w, "%v %v;", t, t.Kind())
	if seen[t] || t == reflect.TypeFor[time.Time]() {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Struct:
		for f := range t.Fields() {
			if f.IsExported() || f.Anonymous {
				_, _ = fmt.Fprintf(w, "%s %t %q:", f.Name, f.Anonymous, f.Tag)
				opaque = describeType(w, f.Type, seen) || opaque
			}
		}
	case reflect.Map:
		opaque = describeType(w, t.Key(), seen)
		opaque = describeType(w, t.Elem(), seen) || opaque
	case reflect.Pointer, reflect.Slice, reflect.Array:
		opaque = describeType(w, t.Elem(), seen)
	case reflect.Interface: // it may hold an extension type that the program has registered
		opaque = true
	default:
	}
	return opaque || slices.ContainsFunc(pairs, func(p [2]reflect.Type) bool { return reflect.PointerTo(t).Implements(p[1]) })
}

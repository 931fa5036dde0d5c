package wire

import (
	"reflect"
	"slices"
	"strings"
)

// FieldPath returns the names of struct fields in the Field of a json.UnmarshalTypeError from decoding a t. It ends at
// the first map, whose keys are data and may be secrets.
func FieldPath(t reflect.Type, path string) string {
	var names []string
	for step := range strings.SplitSeq(path, ".") {
		for t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		if t.Kind() == reflect.Slice || t.Kind() == reflect.Array {
			t = t.Elem() // step is an index
			continue
		}
		if t.Kind() != reflect.Struct {
			break
		}

		fields := slices.Concat(jsonStructOf(t).named, reflect.VisibleFields(t))
		i := slices.IndexFunc(fields, func(f reflect.StructField) bool { return strings.EqualFold(step, jsonName(f)) })
		if i < 0 {
			break
		}
		names, t = append(names, step), fields[i].Type
	}
	return strings.Join(names, ".")
}

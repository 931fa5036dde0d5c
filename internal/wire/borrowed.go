package wire

import (
	"bytes"
	"reflect"

	"github.com/vmihailenco/msgpack/v5"
)

// borrowed reports whether a struct is written as something that it embeds, and nothing beside it: one
// with an embedded time.Time has the methods of that, and would travel as the time alone. Methods of its
// own look the same to reflect, so two values that differ in all that stands beside must tell.
func borrowed(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return false
	}
	plain, other := reflect.New(t), reflect.New(t)
	lent, beside := false, false
	for f := range exported(t) {
		switch {
		case !f.Anonymous || !encodesItself(f.Type):
			beside = f.IsExported() && touch(other.Elem().FieldByIndex(f.Index)) || beside
		case f.Type.Kind() != reflect.Pointer:
			lent = true
		case f.IsExported(): // its methods may need something to point to
			lent = true
			plain.Elem().FieldByIndex(f.Index).Set(reflect.New(f.Type.Elem()))
			other.Elem().FieldByIndex(f.Index).Set(reflect.New(f.Type.Elem()))
		}
	}
	if !lent || !beside {
		return false
	}
	a, known := written(plain)
	b, also := written(other)
	return known && also && bytes.Equal(a, b)
}

// touch makes a field another than it was, if it is of a kind for which that is easy.
func touch(v reflect.Value) bool {
	switch {
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.CanFloat():
		v.SetFloat(1)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("1")
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	default:
		return false
	}
	return true
}

// written returns what a value writes of itself. One that fails or panics says nothing.
func written(v reflect.Value) (b []byte, known bool) {
	defer func() {
		if recover() != nil {
			known = false
		}
	}()
	b, err := msgpack.Marshal(v.Interface())
	return b, err == nil
}

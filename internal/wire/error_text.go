package wire

import "reflect"

// travelsAsText reports whether v, which an interface holds, is an error that its fields do not describe, such as one
// from errors.New. It is stored as its text, like a field of the type error. Inside a field with the option partial,
// any exported field describes it well enough.
func travelsAsText(v reflect.Value, partial bool) bool {
	t := v.Type()
	if t.NumMethod() == 0 || way(t, 0) >= 0 || !t.Implements(reflect.TypeFor[error]()) {
		return false
	}
	if v.Kind() == reflect.Pointer && v.IsNil() {
		return false
	}
	if in := pointedTo(t); partial {
		return in.Kind() == reflect.Struct && hidden(in)
	}
	return pointedTo(t).Size() == 0 || whole(t) != nil
}

// errorAsText returns the text of an error that [travelsAsText], and any other value as it is.
func errorAsText(v any) any {
	if err, isError := v.(error); isError && travelsAsText(reflect.ValueOf(v), false) {
		return err.Error()
	}
	return v
}

// withErrorTexts returns a copy of v in which each error that [travelsAsText] is that text. v must have passed a
// [search], so that it has no cycle.
func withErrorTexts(v reflect.Value, partial bool) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	replaceErrors(copied, partial)
	return copied
}

// replaceErrors changes v, but nothing that v shares with the caller's value.
func replaceErrors(v reflect.Value, partial bool) {
	// The fields of an embedded struct can be set even if its type is unexported.
	settable := v.CanSet() || v.Kind() == reflect.Struct
	if !natureOf(v.Type()).open || !settable || v.IsZero() {
		return
	}

	switch v.Kind() {
	case reflect.Interface:
		if !travelsAsText(v.Elem(), partial) {
			v.Set(withErrorTexts(v.Elem(), partial))
		} else if err, _ := reflect.TypeAssert[error](v.Elem()); v.Type().NumMethod() == 0 {
			v.Set(reflect.ValueOf(err.Error()))
		}
	case reflect.Pointer:
		v.Set(withErrorTexts(v.Elem(), partial).Addr())
	case reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			replaceErrors(v.Index(i), partial)
		}
	case reflect.Map:
		copied := reflect.MakeMapWithSize(v.Type(), v.Len())
		for key, elem := range v.Seq2() {
			copied.SetMapIndex(key, withErrorTexts(elem, partial))
		}
		v.Set(copied)
	case reflect.Struct:
		for _, f := range openFields.of(v.Type(), findOpenFields) {
			replaceErrors(v.Field(f.index), partial || f.partial)
		}
	default:
	}
}

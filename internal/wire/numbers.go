package wire

import (
	"encoding/json"
	"math"
	"reflect"
	"strconv"
	"strings"
)

// A retyper gives the numbers in the interfaces of a decoded value a type that does not depend on their size.
type retyper struct {
	owns    func(*methods) bool         // the type has decoded itself
	convert func(any) (to any, ok bool) // of a scalar
	plans   memo[*retyping]
}

// retyping says where a type has interfaces. It is nil if there are none.
type retyping struct{ fields []int }

var (
	msgpackNumbers = retyper{owns: func(m *methods) bool { return m.ways[1] >= 0 }, convert: widen}
	jsonNumbers    = retyper{owns: decodesJSON, convert: integerOrFloat}
	jsonFloats     = retyper{owns: decodesJSON, convert: floatIfExact}
)

func decodesJSON(m *methods) bool { return m.unmarshalJSON || m.unmarshalText }

// widen makes an integer an int64 if it fits.
func widen(x any) (any, bool) {
	switch x.(type) {
	case int8, int16, int32:
		return reflect.ValueOf(x).Int(), true
	case uint8, uint16, uint32, uint64:
		n := reflect.ValueOf(x).Uint()
		return int64(n), n <= math.MaxInt64
	}
	return nil, false
}

// integerOrFloat gives a JSON number the type that it would have from Go. It stays a json.Number if no type has its
// value: it is beyond the range of a float64, or an integer whose digits that would change.
func integerOrFloat(x any) (any, bool) {
	number, isNumber := x.(json.Number)
	if !isNumber {
		return nil, false
	}

	text := string(number)
	whole := !strings.ContainsAny(text, ".eE")
	if whole {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return n, true
		}
		if n, err := strconv.ParseUint(text, 10, 64); err == nil {
			return n, true
		}
	}
	f, err := strconv.ParseFloat(text, 64)
	return f, err == nil && (!whole || digits(text) == digits(strconv.FormatFloat(f, 'e', -1, 64)))
}

// floatIfExact is integerOrFloat, but as in encoding/json an integer is a float64, unless that may round it.
func floatIfExact(x any) (any, bool) {
	to, ok := integerOrFloat(x)
	if n, isInteger := to.(int64); isInteger && -1<<53 <= n && n <= 1<<53 {
		return float64(n), true
	}
	return to, ok
}

func (r *retyper) planOf(t reflect.Type) *retyping {
	return r.plans.of(t, func(t reflect.Type) *retyping {
		if !r.reaches(t, map[reflect.Type]bool{}) {
			return nil
		}
		plan := &retyping{}
		if t.Kind() == reflect.Struct {
			for f := range t.Fields() {
				if (f.IsExported() || f.Anonymous) && r.reaches(f.Type, map[reflect.Type]bool{}) {
					plan.fields = append(plan.fields, f.Index[0])
				}
			}
		}
		return plan
	})
}

func (r *retyper) reaches(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || r.owns(methodsOf(t)) {
		return false
	}
	seen[t] = true

	switch t.Kind() {
	case reflect.Interface:
		return t.NumMethod() == 0
	case reflect.Map:
		return t.Key().Kind() == reflect.Interface || r.reaches(t.Elem(), seen)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return r.reaches(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if (f.IsExported() || f.Anonymous) && r.reaches(f.Type, seen) {
				return true
			}
		}
	default:
	}
	return false
}

// retype changes v, which must be settable. What v held before it was decoded may contain itself, so depth is limited.
func (r *retyper) retype(v reflect.Value, depth int) {
	plan := r.planOf(v.Type())
	if plan == nil || depth > maxHops {
		return
	}

	switch v.Kind() {
	case reflect.Interface:
		if v.CanSet() {
			if to, ok := r.retypeAny(v.Interface(), depth); ok {
				v.Set(reflect.ValueOf(to))
			}
		}
	case reflect.Pointer:
		if !v.IsNil() {
			r.retype(v.Elem(), depth+1)
		}
	case reflect.Struct:
		for _, i := range plan.fields {
			r.retype(v.Field(i), depth+1)
		}
	case reflect.Map:
		r.retypeMap(v, depth)
	default:
		for i := range v.Len() {
			r.retype(v.Index(i), depth+1)
		}
	}
}

func (r *retyper) retypeMap(v reflect.Value, depth int) {
	if !v.CanInterface() {
		return
	}
	if untyped, ok := reflect.TypeAssert[map[string]any](v); ok {
		r.retypeAny(untyped, depth)
		return
	}

	for _, key := range v.MapKeys() {
		if !v.MapIndex(key).IsValid() { // NaN
			continue
		}
		newKey, elem := settableCopy(key, v.Type().Key()), settableCopy(v.MapIndex(key), v.Type().Elem())
		r.retype(newKey, depth+1)
		r.retype(elem, depth+1)
		v.SetMapIndex(key, reflect.Value{})
		v.SetMapIndex(newKey, elem)
	}
}

// retypeAny changes the parts of x in place, and returns the replacement of a scalar.
func (r *retyper) retypeAny(x any, depth int) (to any, ok bool) {
	if depth > maxHops {
		return nil, false
	}

	switch x := x.(type) {
	case map[string]any:
		for key, elem := range x {
			if to, ok := r.retypeAny(elem, depth+1); ok {
				x[key] = to
			}
		}
	case []any:
		for i, elem := range x {
			if to, ok := r.retypeAny(elem, depth+1); ok {
				x[i] = to
			}
		}
	default:
		if v := reflect.ValueOf(x); v.Kind() == reflect.Map || v.Kind() == reflect.Pointer {
			r.retype(v, depth+1)
		}
		return r.convert(x)
	}
	return nil, false
}

package wire

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// jsonStruct has the fields of a struct as encoding/json sees them, with their paths as Index.
type jsonStruct struct {
	named    []reflect.StructField // outer ones first
	fallback []reflect.StructField // at most one map or json.RawMessage with the option embed, which takes all other keys
}

var jsonStructs memo[*jsonStruct]

func jsonStructOf(t reflect.Type) *jsonStruct {
	return jsonStructs.of(t, func(t reflect.Type) *jsonStruct {
		var all jsonStruct
		all.add(t, nil, nil)
		byDepth := func(a, b reflect.StructField) int { return len(a.Index) - len(b.Index) }
		slices.SortStableFunc(all.named, byDepth)
		slices.SortStableFunc(all.fallback, byDepth)

		s := &jsonStruct{}
		for _, f := range all.named {
			if !slices.ContainsFunc(all.named, func(other reflect.StructField) bool { return eclipses(other, f) }) {
				s.named = append(s.named, f)
			}
		}
		if n := len(all.fallback); n == 1 || (n > 1 && byDepth(all.fallback[0], all.fallback[1]) < 0) {
			s.fallback = all.fallback[:1]
		}
		return s
	})
}

// add collects the fields of t, which the structs in outer embed at the given path.
func (s *jsonStruct) add(t reflect.Type, path []int, outer []reflect.Type) {
	if slices.Contains(outer, t) {
		return
	}

	for f := range t.Fields() {
		in := f.Type
		if in.Kind() == reflect.Pointer && in.Name() == "" {
			in = in.Elem()
		}
		settable := f.IsExported() || (f.Anonymous && f.Type.Kind() == reflect.Struct)
		if !settable || f.Tag.Get("json") == "-" {
			continue
		}

		f.Index = slices.Concat(path, f.Index)
		embeds := nameInTag(f) == "" && (hasJSONOption(f, "embed") || (f.Anonymous && in.Kind() == reflect.Struct))
		switch {
		case embeds && in.Kind() == reflect.Struct:
			s.add(in, f.Index, append(outer, t))
		case embeds && takesAnyKey(in):
			s.fallback = append(s.fallback, f)
		default:
			s.named = append(s.named, f)
		}
	}
}

func takesAnyKey(t reflect.Type) bool {
	if t.Kind() != reflect.Map {
		return t == rawMessageType
	}
	key := t.Key()
	return key.Kind() == reflect.String && !hasGuard(key) && !methodsOf(key).unmarshalText
}

// eclipses reports whether encoding/json ignores f because of another field with its name.
func eclipses(other, f reflect.StructField) bool {
	switch {
	case keyOf(other) != keyOf(f) || slices.Equal(other.Index, f.Index):
		return false
	case len(other.Index) != len(f.Index):
		return len(other.Index) < len(f.Index)
	}
	return nameInTag(other) != "" || nameInTag(f) == ""
}

// find returns the field that encoding/json reads key into, apart from the fallback.
func (s *jsonStruct) find(key string) (f reflect.StructField, found bool) {
	i := slices.IndexFunc(s.named, func(f reflect.StructField) bool { return keyOf(f) == key })
	if i < 0 {
		i = slices.IndexFunc(s.named, func(f reflect.StructField) bool {
			return strings.EqualFold(keyOf(f), key) && !hasJSONOption(f, "case:strict")
		})
	}
	if i < 0 {
		return f, false
	}
	return s.named[i], true
}

func keyOf(f reflect.StructField) string { return cmp.Or(nameInTag(f), f.Name) }

// nameInTag returns the name in the json tag of f, or "". Of a name with a reserved character, only a leading
// identifier counts.
func nameInTag(f reflect.StructField) string {
	called, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	if !strings.ContainsAny(called, "\\'\"`") {
		return called
	}

	isLetter := func(r rune) bool { return r == '_' || unicode.IsLetter(r) }
	if strings.IndexFunc(called, isLetter) != 0 {
		return ""
	}
	return called[:strings.IndexFunc(called, func(r rune) bool { return !isLetter(r) && !unicode.IsNumber(r) })]
}

// hasJSONOption reports whether the json tag of f has an option. One that ends in a colon may have any value.
func hasJSONOption(f reflect.StructField, option string) bool {
	_, options, _ := strings.Cut(f.Tag.Get("json"), ",")
	for given := range strings.SplitSeq(options, ",") {
		if given == option || (strings.HasSuffix(option, ":") && strings.HasPrefix(given, option)) {
			return true
		}
	}
	return false
}

// jsonTraits says what encoding/json meets in a type. Unlike [nature], it includes the parts that msgpack does not see.
type jsonTraits struct {
	streams bool // UnmarshalJSONFrom methods
	embeds  bool // the option embed
	formats bool // the option format, which encoding/json refuses
}

var allJSONTraits memo[jsonTraits]

func jsonTraitsOf(t reflect.Type) jsonTraits {
	return allJSONTraits.of(t, func(t reflect.Type) (traits jsonTraits) {
		traits.add(t, map[reflect.Type]bool{})
		return traits
	})
}

func (j *jsonTraits) add(t reflect.Type, seen map[reflect.Type]bool) {
	if seen[t] {
		return
	}
	seen[t] = true

	j.streams = j.streams || hasUnmarshalJSONFrom(t)
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		j.add(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if (f.IsExported() || f.Anonymous) && f.Tag.Get("json") != "-" {
				j.embeds, j.formats = j.embeds || hasJSONOption(f, "embed"), j.formats || hasJSONOption(f, "format:")
				j.add(f.Type, seen)
			}
		}
	default:
	}
}

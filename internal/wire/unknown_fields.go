package wire

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// maxUnknownFields limits the result of [UnknownFields].
const maxUnknownFields = 8

// zeroTime is the encoding of time.Time{}.
const zeroTime = "\xc7\x0c\xff\x00\x00\x00\x00\xff\xff\xff\xf1\x88\x6e\x09\x00"

// UnknownFields returns the first fields of b whose data [Unmarshal] drops because t lacks them. b must have
// passed [Check]. A nested field is a path such as "Lines.Price", without indexes or map keys.
//
// It leaves out fields with a zero value, which a later reader gets back anyway, and does not look
// into types that have their own decoder.
func UnknownFields(b []byte, t reflect.Type) []string {
	w := walk{rest: b, budget: MaxElements}
	return w.unknownFields(shapeOf(t))
}

// unknownFields steps over the next value, and returns the paths in it that s lacks.
func (w *walk) unknownFields(s *shape) (paths []string) {
	if s == nil {
		w.take()
		return nil
	}

	if head, values := w.next(); isMap(head[0]) {
		for range values / 2 {
			paths = mergePaths(paths, w.unknownInEntry(s))
		}
	} else {
		for i := range values {
			elem := s.elem
			if i < len(s.ordered) {
				elem = s.ordered[i]
			}
			paths = mergePaths(paths, w.unknownFields(elem))
		}
	}

	if len(paths) > 0 && hasRegisteredDecoder(s.of) {
		return nil
	}
	return paths
}

// unknownInEntry is unknownFields for the next key and value of a map or a struct.
func (w *walk) unknownInEntry(s *shape) []string {
	if s.named == nil {
		inKey := w.unknownFields(s.key)
		return mergePaths(inKey, w.unknownFields(s.elem))
	}

	key := content(w.take())
	field, known := s.named[string(key)]
	if !known {
		if looksZero(w.take()) {
			return nil
		}
		return []string{string(key)}
	}

	paths := w.unknownFields(field)
	for i, path := range paths {
		paths[i] = string(key) + "." + path
	}
	return paths
}

func mergePaths(paths, more []string) []string {
	for _, path := range more {
		if len(paths) < maxUnknownFields && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// take steps over the next value and returns its encoding.
func (w *walk) take() []byte {
	from := w.rest
	for left := 1; left > 0; left-- {
		_, values := w.next()
		left += values
	}
	return from[:len(from)-len(w.rest)]
}

// looksZero reports whether b is empty or encodes a zero value. Without the writer's type, a pointer to zero
// cannot be told from zero, nor a map from strings to zeros from a zero struct.
func looksZero(b []byte) bool {
	w := walk{rest: b, budget: MaxElements}
	_, values := w.next()

	switch code := b[0]; {
	case isMap(code):
		for range values / 2 {
			key, value := w.take(), w.take()
			inSet := value[0] == msgpcode.FixedMapLow // as in a map[string]struct{}
			if !msgpcode.IsString(key[0]) || inSet || !looksZero(value) {
				return false
			}
		}
		return true
	case isArray(code):
		return values == 0
	case msgpcode.IsExt(code):
		return string(b) == zeroTime
	case msgpcode.IsFixedNum(code), code == msgpcode.True:
		return code == 0
	}
	return len(bytes.TrimLeft(content(b), "\x00")) == 0
}

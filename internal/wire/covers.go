package wire

import (
	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// Covers reports whether whole has every map key and array element of part, at any depth. Of strings, bytes and
// extensions, which may hold a type's own encoding, it compares only the size. Both must have passed [Check].
func Covers(whole, part []byte) bool {
	switch code := part[0]; {
	case isMap(code):
		return coversEntries(elementsOf(whole, isMap), elementsOf(part, isMap))
	case isArray(code):
		return coversElements(elementsOf(whole, isArray), elementsOf(part, isArray))
	case msgpcode.IsString(code), msgpcode.IsBin(code), msgpcode.IsExt(code):
		return len(content(whole)) >= len(content(part))
	}
	return true
}

func coversEntries(whole, part [][]byte) bool {
	values := make(map[string][]byte, len(whole)/2)
	for i := 0; i < len(whole); i += 2 {
		values[string(whole[i])] = whole[i+1]
	}

	for i := 0; i < len(part); i += 2 {
		if value, ok := values[string(part[i])]; !ok || !Covers(value, part[i+1]) {
			return false
		}
	}
	return true
}

func coversElements(whole, part [][]byte) bool {
	for i, element := range part {
		if i == len(whole) || !Covers(whole[i], element) {
			return false
		}
	}
	return true
}

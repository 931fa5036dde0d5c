package wire

import (
	"fmt"
	"reflect"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// decodeUntypedMap reads a map into an interface. The result is a map[string]any if msgpack can read all
// keys as strings. Otherwise it is a map[any]any, because the encoder accepts keys of every type.
func decodeUntypedMap(d *msgpack.Decoder) (any, error) {
	n, err := d.DecodeMapLen()
	if err != nil {
		return nil, err
	}
	named := make(map[string]any, max(n, 0))
	for ; n > 0; n-- {
		if c, err := d.PeekCode(); err == nil && !msgpcode.IsString(c) && !msgpcode.IsBin(c) && c != msgpcode.Nil {
			return decodeMixedEntries(d, n, named)
		}
		key, err := d.DecodeString()
		if err != nil {
			return nil, err
		}
		if named[key], err = d.DecodeInterface(); err != nil {
			return nil, err
		}
	}
	return named, nil
}

// decodeMixedEntries returns the entries of named and n more. A key that Go cannot hash, such as a
// struct that has become a map, is stored as a pointer, which encodes to the same value again.
func decodeMixedEntries(d *msgpack.Decoder, n int, named map[string]any) (map[any]any, error) {
	all := make(map[any]any, len(named)+n)
	for key, value := range named {
		all[key] = value
	}
	for range n {
		key, err := d.DecodeInterface()
		if err != nil {
			return nil, err
		}
		if b, ok := key.([]byte); ok {
			key = string(b)
		} else if key != nil && !reflect.ValueOf(key).Comparable() {
			key = new(key)
		}
		if all[key], err = d.DecodeInterface(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// checkKeys returns why b, which Marshal has written, could not be decoded into a t because of interfaces in the keys
// of maps. [Travels] cannot tell that from the type.
func checkKeys(b []byte, t reflect.Type) error {
	if err := Unmarshal(b, reflect.New(t).Interface()); err != nil {
		return fmt.Errorf("it could not be read back, so give the keys of its maps a concrete type: %w", err)
	}
	return nil
}

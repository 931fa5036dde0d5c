package wire

import (
	"fmt"
	"reflect"
	"strings"
)

// Generated protobuf messages are recognized by their shape, so that this package does not import protobuf.

// The steps with which any message arrives whole.
const (
	wrapInBinary = "wrap the message in a struct whose MarshalBinary and UnmarshalBinary call proto"
	wrapInJSON   = "wrap the message in a struct whose MarshalJSON and UnmarshalJSON call protojson"
)

// isProtobuf reports whether t is a generated message, and does not just embed one.
func isProtobuf(t reflect.Type) bool {
	if t.Kind() != reflect.Struct || !reflect.PointerTo(t).Implements(reflect.TypeFor[interface{ ProtoMessage() }]()) {
		return false
	}
	for f := range t.Fields() {
		if f.Anonymous && reflect.PointerTo(pointedTo(f.Type)).Implements(reflect.TypeFor[interface{ ProtoMessage() }]()) {
			return false
		}
	}
	return true
}

// isBookkeeping reports whether the generator has added f to a message, and not for a field of the schema.
func isBookkeeping(f reflect.StructField) bool {
	return f.Name == "state" || f.Name == "sizeCache" || undeclaredData(f) != "" || strings.HasPrefix(f.Name, "XXX_")
}

// undeclaredData says what a field of a message holds beyond the fields of the schema, or returns "".
func undeclaredData(f reflect.StructField) string {
	switch f.Name {
	case "unknownFields":
		return "unknown fields"
	case "extensionFields", "XXX_InternalExtensions":
		return "extensions"
	}
	return ""
}

func isOneof(f reflect.StructField) bool { return f.Tag.Get("protobuf_oneof") != "" }

// isOpaque reports whether a message has the opaque API, which keeps its data in unexported fields.
func isOpaque(t reflect.Type) bool {
	for f := range t.Fields() {
		if !f.IsExported() && (f.Tag.Get("protobuf") != "" || isOneof(f)) {
			return true
		}
	}
	return false
}

// checkOpaque refuses t if it is an opaque message.
func checkOpaque(t reflect.Type, at string) error {
	if !isProtobuf(t) || !isOpaque(t) {
		return nil
	}
	return fmt.Errorf("%s is a %v, an opaque protobuf message, which would arrive empty: %s; "+
		"if values with this field are stored, also rename it, so that their other fields stay readable", at, t, wrapInBinary)
}

// undeclaredFields has, for each message, the fields with [undeclaredData].
var undeclaredFields memo[[]reflect.StructField]

func findUndeclaredFields(t reflect.Type) (all []reflect.StructField) {
	if !isProtobuf(t) {
		return nil
	}
	for f := range t.Fields() {
		if undeclaredData(f) != "" {
			all = append(all, f)
		}
	}
	return all
}

// checkUndeclared refuses the struct v if it is a message with extensions or unknown fields.
func checkUndeclared(v reflect.Value) error {
	for _, f := range undeclaredFields.of(v.Type(), findUndeclaredFields) {
		if !isEmpty(v.Field(f.Index[0])) {
			return fmt.Errorf("a %v has protobuf %s, which would be lost: %s, or %w", v.Type(), undeclaredData(f), wrapInBinary, errLossyValue)
		}
	}
	return nil
}

// isEmpty reports whether nothing is lost if v arrives as its zero value.
func isEmpty(v reflect.Value) bool {
	if v.Kind() == reflect.Map || v.Kind() == reflect.Slice {
		return v.Len() == 0
	}
	return v.IsZero()
}

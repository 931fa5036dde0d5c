package api

import (
	"bytes"
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// positive lists the fields in which 0 means that they are not set, although a caller who sends it means the opposite:
// a computed TTL of 0 would make a key permanent. It also lists the fields whose elements have such a field.
var positive = map[protoreflect.FullName][]protoreflect.Name{
	"clatter.v1.PutRequest":        {"ttl_ms"},
	"clatter.v1.TxnRequest":        {"writes"},
	"clatter.v1.TxnRequest.Write":  {"ttl_ms"},
	"clatter.v1.SubmitTaskRequest": {"max_attempts", "timeout_ms"},
	"clatter.v1.AllowRequest":      {"tokens"},
}

// refuseZeros refuses a 0 in a positive field of the JSON object from which m was decoded.
func refuseZeros(data []byte, m protoreflect.Message) error {
	for _, name := range positive[m.Descriptor().FullName()] {
		field := m.Descriptor().Fields().ByName(name)
		if m.Has(field) && !field.IsList() {
			continue
		}

		raw := rawField(data, field)
		if raw == nil {
			continue
		}
		if !field.IsList() {
			return fmt.Errorf("%s is 0: make it at least 1, or leave it out", name)
		}

		var elements []json.RawMessage
		if err := json.Unmarshal(raw, &elements); err != nil {
			return err
		}
		list := m.Get(field).List()
		for i := range min(len(elements), list.Len()) {
			if err := refuseZeros(elements[i], list.Get(i).Message()); err != nil {
				return fmt.Errorf("%s[%d]: %w", name, i, err)
			}
		}
	}
	return nil
}

// rawField returns the value of a field in a valid JSON object, or nil if it is absent or null.
func rawField(data []byte, field protoreflect.FieldDescriptor) json.RawMessage {
	for _, key := range []string{field.JSONName(), field.TextName()} {
		var object map[string]json.RawMessage
		mentioned := bytes.Contains(data, []byte(`"`+key+`"`)) // most requests need no second decoding
		if mentioned && json.Unmarshal(data, &object) == nil && object[key] != nil && string(object[key]) != "null" {
			return object[key]
		}
	}
	return nil
}

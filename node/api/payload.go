package api

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

// payload is a task's payload or result, encoded as msgpack.
type payload []byte

func (p payload) MarshalMsgpack() ([]byte, error) { return p, nil }

func (p *payload) UnmarshalMsgpack(b []byte) error {
	*p = slices.Clone(b)
	return nil
}

// json returns "null" for no data, because the decoder does not pass a nil to UnmarshalMsgpack.
func (p payload) json() string { return cmp.Or(string(inspect.ToJSON(p)), "null") }

// payloadOf encodes value, or text if value is nil, so that Go reads it by the rules of encoding/json.
func payloadOf(value *structpb.Value, text string) (p payload, err error) {
	doc := []byte(text)
	if value != nil {
		if mayBeRounded(value) {
			return nil, invalid("a number of 2^53 or more may have been rounded: send the JSON as text, in payload_json or result_json")
		}
		if doc, err = protojson.Marshal(value); err != nil {
			return nil, invalid("%v", err)
		}
	}
	if p, err = inspect.FromJSON(doc); err != nil {
		return nil, err
	}
	return wire.MarkJSON(p), nil
}

func mayBeRounded(v *structpb.Value) bool {
	return math.Abs(v.GetNumberValue()) >= 1<<53 || slices.ContainsFunc(v.GetListValue().GetValues(), mayBeRounded) ||
		slices.ContainsFunc(slices.Collect(maps.Values(v.GetStructValue().GetFields())), mayBeRounded)
}

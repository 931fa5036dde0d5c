package api

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/internal/wire/rawjson"
)

const (
	// maxElements is above what the largest valid transaction or service record has.
	maxElements = 8192

	// maxValueElements applies to a request with a google.protobuf.Value. It admits every value that
	// has a converted form, in which a tagged value can stand for several elements.
	maxValueElements = 4 * wire.MaxElements

	// maxNesting counts messages, of which an object in a Value takes three.
	maxNesting = 320
)

// countElements counts the fields and elements of a request without decoding it, because two bytes
// of a list decode to more than a hundred. The decoder refuses what is malformed.
func countElements(rt *route, message []byte, isJSON bool) (n int, err error) {
	limit, advice := maxElements, "send shorter lists"
	if path := inlineFields[rt.name]; path != nil {
		limit, advice = maxValueElements, "send the JSON as text, in "+path[len(path)-1]+"_json"
	}
	if isJSON {
		n, _ = rawjson.Measure(message)
	} else if n, err = countFields(rt.request.Descriptor(), message, 0); err != nil {
		return 0, err
	}
	if n > limit {
		return 0, invalid("the request has %d elements, and at most %d are allowed: %s", n, limit, advice)
	}
	return n, nil
}

// countFields does not count the one field of a Value, or a map's entry beside its key and value, so
// that the result is that of the same request in JSON. No request has a packed list.
func countFields(m protoreflect.MessageDescriptor, b []byte, depth int) (n int, err error) {
	if depth > maxNesting {
		return 0, invalid("the request is nested too deeply")
	}
	fields := 0
	for len(b) > 0 {
		number, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			break
		}
		fields++
		if f := m.Fields().ByNumber(number); f != nil && f.Message() != nil && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(b)
			content, _ := protowire.ConsumeBytes(b[tag:])
			inner, err := countFields(f.Message(), content, depth+1)
			if err != nil {
				return 0, err
			}
			n += inner
		}
		b = b[size:]
	}
	if fields > 0 && (m.IsMapEntry() || m.FullName() == "google.protobuf.Value") {
		fields--
	}
	return n + fields, nil
}

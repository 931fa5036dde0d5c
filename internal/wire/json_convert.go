package wire

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"github.com/clatter-go/clatter/internal/wire/rawjson"
)

// An object whose only key is one of these stands for a msgpack value that JSON does not have.
const (
	TagBinary  = "$binary"  // base64
	TagTime    = "$time"    // RFC 3339
	TagFloat32 = "$float32" // a number, "NaN", "+Inf" or "-Inf"
	TagFloat64 = "$float64" // the same
	TagMap     = "$map"     // [[key, value], ...]
	TagMsgpack = "$msgpack" // any encoded value, in base64
)

// IsTag reports whether key is one of the Tag constants.
func IsTag(key string) bool {
	return slices.Contains([]string{TagBinary, TagTime, TagFloat32, TagFloat64, TagMap, TagMsgpack}, key)
}

// Conversion says how a converted document differs from its text.
type Conversion struct {
	Rounded bool // a number has lost digits
	Tagged  bool // an object was read as a tagged value, also if that failed
}

// ConvertJSON converts a document that has passed [CheckJSON] to msgpack. A number with a fraction or
// an exponent is a float64, and any other is an exact integer.
func ConvertJSON(doc []byte) ([]byte, Conversion, error) {
	c, err := convert(doc)
	return c.body, c.Conversion, err
}

// ConvertPrinted converts and marks a document that an operator has given in the form of [Print]. A payload always
// gets the trailer of its zones, which tells it from the converted form of earlier releases.
func ConvertPrinted(doc []byte, isPayload bool) ([]byte, error) {
	c, err := convert(doc)
	if err != nil {
		return nil, err
	}

	b, note := MarkJSON(c.body), c.zones.note()
	if isPayload && markedJSON(b) {
		note = cmp.Or(note, zonesNote)
	}
	if note == "" {
		return b, nil
	}
	return appendNote(b, note), nil
}

// The converted form of a document is the result of [ConvertJSON], marked by a 32-bit length on its outermost map or
// array where 16 bits would do. Marshal never writes that, and every msgpack decoder reads it. Its readers refuse
// unknown keys. The command line and api.JSON write it.

// MarkJSON marks b, which has passed [Check], as converted from JSON. A scalar stays as it is.
func MarkJSON(b []byte) []byte {
	if len(b) == 0 {
		return b
	}
	c := cursor{rest: b}
	switch _, n := c.next(); {
	case isMap(b[0]):
		return append(binary.BigEndian.AppendUint32([]byte{msgpcode.Map32}, uint32(n/2)), c.rest...)
	case isArray(b[0]):
		return append(binary.BigEndian.AppendUint32([]byte{msgpcode.Array32}, uint32(n)), c.rest...)
	}
	return b
}

func markedJSON(b []byte) bool {
	return len(b) >= 5 && (b[0] == msgpcode.Map32 || b[0] == msgpcode.Array32) && b[1] == 0 && b[2] == 0
}

type converter struct {
	*msgpack.Encoder
	Conversion
	budget int // elements that may still follow

	body  []byte // nil after an error
	zones zones
}

func convert(doc []byte) (converter, error) {
	var out bytes.Buffer
	c := converter{Encoder: msgpack.NewEncoder(&out), budget: MaxElements}
	err := c.value(bytes.TrimSpace(doc))
	if err == nil {
		err = Check(out.Bytes(), MaxElements)
	}
	if err == nil {
		c.body = out.Bytes()
	}
	return c, err
}

// tagOf returns the tag and its argument if doc is a tagged value, and otherwise "".
func tagOf(doc []byte) (tag string, argument []byte) {
	if doc[0] != '{' {
		return "", nil
	}
	for key, value := range rawjson.Members(doc) {
		if tag != "" || !IsTag(rawjson.Unquote(key)) {
			return "", nil
		}
		tag, argument = rawjson.Unquote(key), value
	}
	return tag, argument
}

func countItems(doc []byte) (n int) {
	for range rawjson.Items(doc) {
		n++
	}
	return n
}

func (c *converter) value(doc []byte) error {
	if tag, argument := tagOf(doc); tag != "" {
		// No tag takes an object, so that is somebody else's notation, such as MongoDB's.
		c.Tagged = c.Tagged || argument[0] != '{'
		if err := c.tagged(tag, argument); err != nil {
			return fmt.Errorf("%s: %w", tag, err)
		}
		return nil
	}
	switch doc[0] {
	case '[':
		return errors.Join(c.EncodeArrayLen(countItems(doc)), c.items(doc))
	case '{':
		return errors.Join(c.EncodeMapLen(countItems(doc)/2), c.items(doc))
	case '"':
		return c.EncodeString(rawjson.Unquote(doc))
	case 'n':
		return c.EncodeNil()
	case 't', 'f':
		return c.EncodeBool(doc[0] == 't')
	}
	return c.number(string(doc))
}

func (c *converter) items(doc []byte) error {
	for _, item := range rawjson.Items(doc) {
		c.budget--
		if c.budget < 0 {
			return fmt.Errorf("it has more than %d elements: %w", MaxElements, ErrTooLarge)
		}
		if err := c.value(item); err != nil {
			return err
		}
	}
	return nil
}

func (c *converter) number(text string) error {
	if strings.ContainsAny(text, ".eE") {
		f, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return errors.New("a number does not fit a float64")
		}
		c.Rounded = c.Rounded || digits(text) != digits(strconv.FormatFloat(f, 'e', -1, 64))
		return c.EncodeFloat64(f)
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return c.EncodeInt(n)
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return errors.New("a number does not fit a 64-bit integer")
	}
	return c.EncodeUint(n)
}

// digits returns the significant digits of a number.
func digits(number string) string {
	if i := strings.IndexAny(number, "eE"); i >= 0 {
		number = number[:i]
	}
	return strings.Trim(strings.Replace(number, ".", "", 1), "-0")
}

func (c *converter) tagged(tag string, argument []byte) error {
	text := rawjson.Unquote(argument)
	switch tag {
	case TagMap:
		return c.pairs(argument)

	case TagFloat32, TagFloat64:
		bits := 64
		if tag == TagFloat32 {
			bits = 32
		}
		if rawjson.IsNumber(argument) {
			text = string(argument)
		}

		f, err := strconv.ParseFloat(text, bits)
		switch {
		case err != nil:
			return errors.New(`it needs a number in its range, "NaN", "+Inf" or "-Inf"`)
		case bits == 32:
			return c.EncodeFloat32(float32(f))
		}
		return c.EncodeFloat64(f)

	case TagTime:
		t, err := time.Parse(time.RFC3339Nano, text)
		if err != nil {
			return errors.New(`it needs a time such as "2030-01-02T15:04:05Z"`)
		}
		if !t.IsZero() {
			c.zones = append(c.zones, zoneOf(t))
		}
		return c.EncodeTime(t)
	}

	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	switch {
	case err != nil || argument[0] != '"':
		return errors.New("it needs a base64 string")
	case tag == TagBinary:
		return c.EncodeBytes(append([]byte{}, b...))
	}

	if err := Check(b, MaxElements); err != nil {
		return err
	}
	inside := cursor{rest: b}
	inside.skip(1)
	c.zones = append(c.zones, slices.Repeat(zones{noZone}, inside.times)...)
	return c.Encode(msgpack.RawMessage(b))
}

var errNoPairs = errors.New("it needs a list of [key, value] pairs")

func (c *converter) pairs(list []byte) error {
	if list[0] != '[' {
		return errNoPairs
	}
	if err := c.EncodeMapLen(countItems(list)); err != nil {
		return err
	}
	for _, pair := range rawjson.Items(list) {
		if pair[0] != '[' || countItems(pair) != 2 {
			return errNoPairs
		}
		if err := c.items(pair); err != nil {
			return err
		}
	}
	return nil
}

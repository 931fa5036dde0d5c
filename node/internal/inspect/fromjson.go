package inspect

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wire"
)

// FromJSON converts one JSON value to msgpack; it is the inverse of [ToJSON]. A number with a
// fraction or an exponent is a float64, and any other is an exact integer. Every error Is
// consensus.ErrInvalid.
func FromJSON(doc []byte) ([]byte, error) {
	data, err := fromJSON(bytes.TrimPrefix(doc, []byte("\ufeff")))
	if err != nil {
		return nil, invalid("payload: %s", display.Text(err.Error()))
	}
	return data, nil
}

func fromJSON(doc []byte) ([]byte, error) {
	if !utf8.Valid(doc) {
		return nil, errors.New("it is not UTF-8")
	}
	if len(bytes.TrimSpace(doc)) == 0 {
		return nil, errors.New("it is empty: give a JSON value, such as {} or null")
	}
	d := json.NewDecoder(bytes.NewReader(doc))
	d.UseNumber()
	v, err := readJSON(d, 0)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if _, ok := errors.AsType[*json.SyntaxError](err); ok { // its text quotes the input, which may be a secret
		err = errors.New("unexpected character")
	}
	if err != nil {
		return nil, fmt.Errorf("not valid JSON near byte %d: %w", d.InputOffset(), err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("text follows the JSON value near byte %d", d.InputOffset())
	}
	var out bytes.Buffer
	if err := v.encode(msgpack.NewEncoder(&out)); err != nil {
		return nil, err
	}
	return out.Bytes(), wire.Check(out.Bytes(), wire.MaxElements)
}

// value is a JSON value whose objects keep their order.
type value struct {
	token json.Token // a scalar, or the opening delimiter
	items []value    // of an object: keys and values in turn
}

const (
	object = json.Delim('{')
	array  = json.Delim('[')

	maxJSONDepth = 3*wire.MaxDepth + 2 // a tagged map takes three levels
)

func readJSON(d *json.Decoder, depth int) (v value, err error) {
	if depth > maxJSONDepth {
		return v, fmt.Errorf("it nests more than %d levels", wire.MaxDepth)
	}
	if v.token, err = d.Token(); err != nil || v.token != object && v.token != array {
		return v, err
	}
	for d.More() {
		item, err := readJSON(d, depth+1)
		if err != nil {
			return v, err
		}
		v.items = append(v.items, item)
	}
	_, err = d.Token()
	return v, err
}

func (v *value) encode(e *msgpack.Encoder) (err error) {
	switch v.token {
	case array:
		err = e.EncodeArrayLen(len(v.items))
	case object:
		if len(v.items) == 2 {
			if tag, _ := v.items[0].token.(string); slices.Contains(tags, tag) {
				if err := v.items[1].encodeTagged(e, tag); err != nil {
					return fmt.Errorf("%s: %w", tag, err)
				}
				return nil
			}
		}
		err = e.EncodeMapLen(len(v.items) / 2)
	default:
		if n, ok := v.token.(json.Number); ok {
			return encodeNumber(e, string(n))
		}
		return e.Encode(v.token)
	}
	for i := 0; i < len(v.items) && err == nil; i++ {
		err = v.items[i].encode(e)
	}
	return err
}

func encodeNumber(e *msgpack.Encoder, text string) error {
	if strings.ContainsAny(text, ".eE") {
		f, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return errors.New("a number does not fit a float64")
		}
		return e.EncodeFloat64(f)
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return e.EncodeInt(n)
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return errors.New("a number does not fit a 64-bit integer")
	}
	return e.EncodeUint(n)
}

func (v *value) encodeTagged(e *msgpack.Encoder, tag string) error {
	text, isString := v.token.(string)
	switch tag {
	case tagMap:
		if v.token != array || slices.ContainsFunc(v.items, func(p value) bool { return p.token != array || len(p.items) != 2 }) {
			return errors.New("it needs a list of [key, value] pairs")
		}
		err := e.EncodeMapLen(len(v.items))
		for i := 0; i < 2*len(v.items) && err == nil; i++ {
			err = v.items[i/2].items[i%2].encode(e)
		}
		return err
	case tagFloat32, tagFloat64:
		bits := 64
		if tag == tagFloat32 {
			bits = 32
		}
		f, err := strconv.ParseFloat(fmt.Sprint(v.token), bits)
		switch {
		case err != nil:
			return errors.New(`it needs a number in its range, "NaN", "+Inf" or "-Inf"`)
		case bits == 32:
			return e.EncodeFloat32(float32(f))
		}
		return e.EncodeFloat64(f)
	case tagTime:
		t, err := time.Parse(time.RFC3339Nano, text)
		if err != nil {
			return errors.New(`it needs a time such as "2030-01-02T15:04:05Z"`)
		}
		return e.EncodeTime(t)
	}
	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	switch {
	case err != nil || !isString:
		return errors.New("it needs a base64 string")
	case tag == tagBinary:
		return e.EncodeBytes(append([]byte{}, b...))
	}
	if err := wire.Check(b, wire.MaxElements); err != nil {
		return err
	}
	return e.Encode(msgpack.RawMessage(b))
}

package wire

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"reflect"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/internal/wire/rawjson"
)

// JSON programs receive a Go payload in Go notation, which is its msgpack encoding printed as JSON. They
// may pass that on, or write a document for encoding/json. This file decides which of the two a document is.

// signs are the parts of a document that a writer for encoding/json would not have produced.
type signs struct {
	spelling bool // a Go name that differs from the JSON name, or a tagged value
	quoted   bool // a json.RawMessage is a string that holds an object, an array or a string
	value    bool // encoding/json refuses or ignores a value in the form that it has
	kind     bool // that value is not even of the kind that encoding/json expects
}

// asGoPayload returns the msgpack encoding of doc if it is a t in Go notation, and what that reading leaves out.
// A document that fits both notations equally well is left to encoding/json.
func asGoPayload(doc []byte, t reflect.Type) (b []byte, doubt Doubt, ok bool) {
	defer func() { _ = recover() }() // the type's methods are the user's
	r := newRestorer()
	if takesTextForm(t) || !r.restore(doc, t) || r.signs == (signs{}) {
		return nil, doubt, false
	}
	// Fields are missing if the reader's type has more than the producer's. More often a person has left
	// them out, so such a document needs stronger signs.
	twoSigns := r.signs.spelling && r.signs.quoted
	unreadableAsJSON := func() bool { return r.signs.kind && new(jsonReader).readText(doc, reflect.New(t).Elem(), false) != nil }
	ok = !r.partial || twoSigns || unreadableAsJSON()
	return r.out.Bytes(), r.doubt, ok && Unmarshal(r.out.Bytes(), reflect.New(t).Interface()) == nil
}

// goOnlyNames returns the msgpack names of fields that encoding/json writes for none of them. Fields under
// json:"-" do not count, so that naming one is not enough to set it.
func goOnlyNames(all []reflect.StructField) map[string]bool {
	names := map[string]bool{}
	for _, f := range all {
		names[name(f)] = f.Tag.Get("json") != "-"
	}
	for _, f := range all {
		called, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		delete(names, cmp.Or(called, f.Name))
	}
	return names
}

// noteValue compares the two readings of doc. v points to its value in Go notation, and before has the
// signs without those inside doc. It reports false if doc was evidently written for encoding/json.
func (s *signs) noteValue(doc []byte, v reflect.Value, before signs) bool {
	t := v.Type().Elem()
	read, refusal := readJSON(doc, t)
	switch {
	case refusal != nil:
		s.noteRefusal(doc, v, refusal)
	case isBytes(t) && bytes.Equal(read.Bytes(), doc): // such as json.RawMessage
		inner := bytes.TrimSpace(v.Elem().Bytes())
		if len(inner) > 0 {
			s.quoted = s.quoted || strings.IndexByte(`{["`, inner[0]) >= 0
			return json.Valid(inner)
		}
	case doc[0] == '"' && way(t, 1) == wayBinary && hasUnmarshalText(t): // any 16 characters are also a binary IP address
		return v.Elem().IsZero() || reflect.DeepEqual(read.Interface(), v.Elem().Interface())
	default: // the type's own method has read the parts, whatever encoding/json would make of them
		s.value, s.kind = before.value || hasOtherKeys(doc, v) || isIgnored(doc, v, read), before.kind
	}
	return true
}

// noteRefusal records a refusal of the form of doc. One of its value, as by an UnmarshalJSON method that
// validates, is no sign: reading doc in Go notation would bypass that check.
func (s *signs) noteRefusal(doc []byte, v reflect.Value, refusal error) {
	written, err := json.Marshal(v.Interface())
	_, wrongType := errors.AsType[*json.UnmarshalTypeError](refusal)
	switch {
	case wrongType, doc[0] != '"' && errors.Is(refusal, strconv.ErrSyntax), err == nil && jsonKind(written) != jsonKind(doc) && written[0] != 'n':
		s.value, s.kind = true, true
	case err == nil && way(v.Type(), 1) >= 0 && rawjson.Unquote(written) != rawjson.Unquote(doc), isBytes(v.Type().Elem()), hasOtherKeys(doc, v):
		s.value = true
	}
}

// readJSON returns what encoding/json makes of doc. A method that panics has met a kind that it does not expect.
func readJSON(doc []byte, t reflect.Type) (v reflect.Value, err error) {
	defer func() {
		if recover() != nil {
			err = &json.UnmarshalTypeError{Type: t}
		}
	}()
	v = reflect.New(t)
	return v.Elem(), strictJSON(doc, v.Interface())
}

// hasOtherKeys reports whether doc is an object whose keys encoding/json replaces when it writes v.
func hasOtherKeys(doc []byte, v reflect.Value) bool {
	if doc[0] != '{' || v.Elem().Kind() != reflect.Struct {
		return false
	}
	written, err := json.Marshal(v.Interface())
	if err != nil || written[0] != '{' {
		return false
	}
	all := map[string]bool{}
	for _, object := range [][]byte{doc, written} {
		for key := range rawjson.Members(object) {
			all[rawjson.Unquote(key)] = true
		}
	}
	return len(all) > max(countItems(doc), countItems(written))/2
}

// isIgnored reports whether an UnmarshalJSON method has read nothing from an object that has content.
func isIgnored(doc []byte, v, read reflect.Value) bool {
	if doc[0] != '{' || !read.IsZero() {
		return false
	}
	// The comparison is in JSON, so that fields under json:"-" do not count.
	written, err := json.Marshal(v.Interface())
	empty, _ := json.Marshal(read.Addr().Interface())
	return err == nil && !bytes.Equal(written, empty)
}

// jsonKind returns the same byte for all values of one kind.
func jsonKind(doc []byte) byte {
	switch {
	case rawjson.IsNumber(doc):
		return '0'
	case doc[0] == 'f':
		return 't'
	}
	return doc[0]
}

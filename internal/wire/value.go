package wire

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// The functions here encode and decode a program's own values. docs/reference/payloads.md has their rule.

// ErrOtherType is the cause if the outermost struct of a value has none of the fields of the reader's.
var ErrOtherType = errors.New("it has none of the fields of that type, so it was written for another one; " +
	"a renamed field must keep its json tag, or get its old name as a msgpack tag")

// valueType is what the functions here need to know of a type, so that each value costs one lookup.
type valueType struct {
	nature
	layout          *layout
	forms           *formPlan
	readsText       bool // see [formPlan.hasText]
	takesStoredForm bool
	wrapsJSON       bool // it is an api.JSON
}

var valueTypes memo[*valueType]

func valueTypeOf(t reflect.Type) *valueType {
	return valueTypes.of(t, func(t reflect.Type) *valueType {
		own, forms := takesStoredForm(t), formBuilder{}.of(t)
		return &valueType{
			nature: natureOf(t), layout: layoutOf(t), forms: forms, readsText: forms.hasText(map[*formPlan]bool{}),
			takesStoredForm: own, wrapsJSON: own && strings.HasPrefix(pointedTo(t).Name(), "JSON["),
		}
	})
}

// MarshalValue is [MarshalLimit] with the notes of notes.go. It refuses what could not be decoded. The type of v must
// have passed [Travels].
func MarshalValue(v any, limit int) ([]byte, error) { return marshalValue(v, limit, true) }

// MarshalWithoutTrailer is [MarshalValue] for a Byzantine cluster. Its clients may be of any release, and older ones
// cannot decode a trailer.
func MarshalWithoutTrailer(v any, limit int) ([]byte, error) { return marshalValue(v, limit, false) }

func marshalValue(v any, limit int, withTrailer bool) ([]byte, error) {
	if held, isInterface := v.(*any); isInterface && held != nil && *held != nil {
		v = errorAsText(*held)
		if err := whole(reflect.TypeOf(v)); err != nil {
			return nil, fmt.Errorf("encode %T: %w", v, err)
		}
	}
	if v == nil {
		return MarshalLimit(v, limit)
	}

	w, err := write(v, limit)
	if err != nil {
		return nil, err
	}
	defer w.release()

	var b []byte
	t := valueTypeOf(reflect.TypeOf(v))
	p, err := parse(w.out.b)
	if err == nil && t.anyKeys {
		err = checkKeys(p.body, reflect.TypeOf(v))
	}
	if err == nil && p.trailer != "" { // v holds bytes that were encoded before
		b = slices.Clone(w.out.b)
	} else if err == nil {
		b, err = annotate(p, reflect.ValueOf(v), t, withTrailer)
	}
	if err == nil && len(b) > limit {
		err = &SizeError{Size: len(b), Exact: true}
	}
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", v, err)
	}
	return b, nil
}

// MarshalPayload is [MarshalValue] for a payload or a result. It adds a trailer to what api.JSON has written, so that a
// worker without that wrapper reads it in the same way.
func MarshalPayload(v any, limit int) ([]byte, error) {
	b, err := MarshalValue(v, limit)
	if err != nil || b[0] == msgpcode.Nil || !valueTypeOf(reflect.TypeOf(v)).wrapsJSON || len(b)+noteHead+len(exactNote) > limit {
		return b, err
	}
	return appendNote(b, exactNote), nil
}

// UnmarshalValue decodes what stays stored, such as the value of a key, into v.
//
// If every field of v may be omitted, the value need not have any of them.
func UnmarshalValue(b []byte, v any) error { return unmarshalValue(b, v, false) }

// UnmarshalPayload decodes what its reader consumes, such as a payload or a result, into v.
func UnmarshalPayload(b []byte, v any) error {
	if reason, dropped := WhyDropped(b); dropped {
		return fmt.Errorf("the task is done, but its result was dropped: %q", reason)
	}
	return unmarshalValue(b, v, true)
}

func unmarshalValue(b []byte, v any, consumed bool) (err error) {
	into := reflect.ValueOf(v)
	p, err := parse(b)
	if err != nil || into.Kind() != reflect.Pointer || into.IsNil() {
		return Unmarshal(b, v) // for its error
	}
	defer func() {
		if cause := recover(); cause != nil { // the type's methods are the user's
			err = fmt.Errorf("decode %T: %w: it panicked: %v", v, ErrMalformed, cause)
		}
	}()

	t := valueTypeOf(into.Type().Elem())
	if t.takesStoredForm && b[0] != msgpcode.Nil {
		own, _ := reflect.TypeAssert[msgpack.Unmarshaler](allocated(into.Elem()).Addr())
		if err := own.UnmarshalMsgpack(slices.Clone(b)); err != nil {
			return fmt.Errorf("decode %T: %w: %w", v, ErrMalformed, err)
		}
		return nil
	}

	read := jsonReaderOf(p, into.Type().Elem(), consumed)
	if read == nil {
		return readGo(p, into.Elem(), t, consumed)
	}
	if err := read(into.Elem()); err != nil {
		return fmt.Errorf("decode %T: %w", v, err)
	}
	return nil
}

// readGo decodes what Go has written.
func readGo(p parsed, v reflect.Value, of *valueType, consumed bool) error {
	t := translate(p, of.layout, forDecoding)
	if t.otherType || (consumed && t.otherData) {
		return fmt.Errorf("decode *%v: %w: %w", v.Type(), ErrMalformed, ErrOtherType)
	}
	if err := t.convertForms(of); err != nil {
		return fmt.Errorf("decode *%v: %w", v.Type(), err)
	}
	if err := t.decode(p, v, of); err != nil {
		if changed := t.changedTime(of); changed != nil {
			return fmt.Errorf("decode *%v: %w", v.Type(), changed)
		}
		if at := faultyField(t.body, v.Type()); at != "" {
			return fmt.Errorf("%s: %w", at, err)
		}
		return err
	}
	return nil
}

// decode sets v, which must be addressable, to the translation of p.
func (t *translation) decode(p parsed, v reflect.Value, of *valueType) error {
	zoned := p.times > 0 && t.zones != ""
	wasZero := zoned && v.IsZero()
	if err := decodeChecked(t.body, p.integers, v.Addr().Interface()); err != nil {
		return err
	}

	if zoned {
		t.setZones(v, of, p.times, wasZero)
	}
	if of.open {
		msgpackNumbers.retype(v, 0)
	}
	return nil
}

// faultyField returns the path to the first part of b that cannot be decoded by itself, or "". It has no keys of maps,
// which are the user's data.
func faultyField(b []byte, t reflect.Type) string {
	t = pointedTo(t)
	l := layoutOf(t)
	if l == nil {
		return ""
	}

	parts, step := elementsOf(b, isContainer), 1
	if isMap(b[0]) {
		step = 2
	}
	for i := step - 1; i < len(parts); i += step {
		var inner reflect.Type
		var at string
		switch {
		case l.isStruct():
			if f := l.field(parts[i-step+1], 0); step == 2 && f != nil {
				inner, at = f.Type, f.Name
			}
		case l.kind == reflect.Map:
			inner = t.Elem()
		default:
			inner, at = t.Elem(), fmt.Sprint("element ", i)
		}
		if inner != nil && Unmarshal(parts[i], reflect.New(inner).Interface()) != nil {
			return strings.Trim(at+": "+faultyField(parts[i], inner), ": ")
		}
	}
	return ""
}

// allocated returns what v points to, and allocates that if it is nil.
func allocated(v reflect.Value) reflect.Value {
	for i := 0; i < MaxDepth && v.Kind() == reflect.Pointer; i++ {
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		v = v.Elem()
	}
	return v
}

// takesStoredForm reports whether t is a type of this module that decodes itself, or points to one. Those understand
// every form in which a value is stored, whereas a user's UnmarshalMsgpack expects plain msgpack.
func takesStoredForm(t reflect.Type) bool {
	t = pointedTo(t)
	return way(t, 1) == wayMsgpack && strings.HasPrefix(t.PkgPath(), modulePrefix) && !strings.HasSuffix(t.PkgPath(), "_test")
}

// modulePrefix begins the paths of this module's packages.
var modulePrefix = strings.TrimSuffix(reflect.TypeFor[walk]().PkgPath(), "internal/wire")

// The indexes of pairs.
const (
	wayCustom = iota
	wayMsgpack
	wayBinary
	wayText
)

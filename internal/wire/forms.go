package wire

import (
	"bytes"
	"encoding"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"unicode/utf8"
	"uuid"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// msgpack stores a []byte and the results of MarshalBinary and MarshalText alike, and reads those and strings into each
// other. After a field has changed its type, a binary form could thus be taken for a text, or the reverse. The functions
// here convert such a value to the form of the reader's type, or refuse it. What a type has written itself stays as it is.

// formPlan says how a type takes a string or bytes. It is nil for a type in which nothing can be confused.
type formPlan struct {
	leaf      reflect.Type // a string, or a type with UnmarshalText
	layout    *layout      // of any other
	key, elem *formPlan
	fields    map[*field]*formPlan
	isString  bool // it takes every string as it is
}

// formBuilder has the plans that were begun, because a type may contain itself.
type formBuilder map[reflect.Type]*formPlan

func (seen formBuilder) of(t reflect.Type) *formPlan {
	t = pointedTo(t)
	if f, begun := seen[t]; begun {
		return f
	}

	l := layoutOf(t)
	if l == nil {
		isString := t.Kind() == reflect.String && way(t, 0) < 0 && (way(t, 1) < 0 || way(t, 1) == wayText)
		hasText := encodesItself(t) && way(t, 1) >= wayBinary && methodsOf(t).unmarshalText
		if !isString && !hasText {
			return nil
		}
		return &formPlan{leaf: t, isString: isString}
	}

	f := &formPlan{layout: l, fields: map[*field]*formPlan{}}
	seen[t] = f
	switch l.kind {
	case reflect.Struct:
		for _, member := range l.byKey {
			f.fields[member] = seen.of(member.Type)
		}
	case reflect.Map:
		f.key, f.elem = seen.of(t.Key()), seen.of(t.Elem())
	default:
		f.elem = seen.of(t.Elem())
	}
	return f
}

// convertForms gives the strings and bytes of a value that Go has written the forms that its reader needs.
func (t *translation) convertForms(of *valueType) error {
	if !of.readsText && !mayHoldBytes(t.body) {
		return nil
	}

	c := formConverter{rest: t.body, size: len(t.body)}
	if err := c.visit(of.forms); err != nil {
		return err
	}
	t.body = edited(t.body, 0, len(t.body), c.edits)
	return nil
}

// changedTime returns an error if a value that the decoder has refused has a time in place of a text, or the reverse.
func (t *translation) changedTime(of *valueType) error {
	c := formConverter{rest: t.body, size: len(t.body), explains: true}
	return c.visit(of.forms)
}

// mayHoldBytes is a quick test that most values without bytes fail.
func mayHoldBytes(b []byte) bool {
	return bytes.IndexByte(b, msgpcode.Bin8) >= 0 || bytes.IndexByte(b, msgpcode.Bin16) >= 0 || bytes.IndexByte(b, msgpcode.Bin32) >= 0
}

// hasText reports whether a part is read by its UnmarshalText method.
func (f *formPlan) hasText(seen map[*formPlan]bool) bool {
	if f == nil || seen[f] {
		return false
	}
	seen[f] = true

	for _, member := range f.fields {
		if member.hasText(seen) {
			return true
		}
	}
	return (f.leaf != nil && !f.isString && f.leaf != timeType) || f.key.hasText(seen) || f.elem.hasText(seen)
}

type formConverter struct {
	cursor
	size     int
	explains bool // the decoder has refused the value, so its times are checked too
	edits    []edit
}

// visit steps over the next value. Its errors name fields, but no keys of maps and no values, which may be secrets.
func (c *formConverter) visit(f *formPlan) error {
	switch {
	case f != nil && f.leaf != nil:
		return c.visitLeaf(f)
	case f == nil || !isContainer(c.rest[0]):
		c.skip(1)
		return nil
	}

	head, values := c.next()
	keyed := isMap(head[0])
	if keyed {
		values /= 2
	}
	for i := range values {
		var member *field
		switch {
		case keyed && f.layout.isStruct():
			_, member = c.takeKey(f.layout, i)
		case keyed:
			if err := c.visit(f.key); err != nil {
				return fmt.Errorf("a key: %w", err)
			}
		case i < len(f.layout.fields):
			member = f.layout.fields[i]
		}

		if member == nil {
			if err := c.visit(f.elem); err != nil {
				return err
			}
		} else if err := c.visit(f.fields[member]); err != nil {
			return fmt.Errorf("%s: %w", member.Name, err)
		}
	}
	return nil
}

func (c *formConverter) visitLeaf(f *formPlan) error {
	from := c.size - len(c.rest)
	value := c.take()
	wasString := msgpcode.IsString(value[0])
	wasBytes := msgpcode.IsBin(value[0])
	switch {
	case f.leaf == timeType && (wasString || wasBytes) && c.explains:
		return fmt.Errorf("%w: the stored value is no time: %s", ErrMalformed, keepTheType)
	case f.leaf != timeType && isTimestamp(value) && c.explains:
		return fmt.Errorf("%w: the stored value is a time, not a %v: %s", ErrMalformed, f.leaf, keepTheType)
	case f.leaf == timeType || (!wasBytes && (!wasString || f.isString)):
		return nil
	}

	var converted []byte
	var ok bool
	switch data := content(value); {
	case f.isString:
		ok = looksLikeText(data) || isTextWithControls(data) || (len(value) == c.size && mayBePrintedString(data))
	case way(f.leaf, 1) == wayText:
		converted, ok = toTextForm(data, wasString, f.leaf)
	default:
		converted, ok = toBinaryForm(data, wasString, f.leaf)
		ok = ok || len(value) == c.size // a bare string may be an operator's, who has copied printed bytes
	}

	switch {
	case (ok && converted == nil) || hasRegisteredDecoderNow(f.leaf):
		return nil
	case ok:
		c.edits = append(c.edits, edit{from, from + len(value), converted})
		return nil
	case wasString:
		return fmt.Errorf("%w: the stored string is not a valid %v: %s", ErrMalformed, f.leaf, keepTheType)
	}
	return fmt.Errorf("%w: the stored value is binary, and a %v needs text: %s", ErrMalformed, f.leaf, keepTheType)
}

const keepTheType = "read it with the type that wrote it, and give a field of another type a new name and json tag"

// looksLikeText reports whether b is UTF-8 without control characters, apart from white space and the escapes of terminals.
func looksLikeText(b []byte) bool {
	return utf8.Valid(b) && !bytes.ContainsFunc(b, func(r rune) bool { return isControl(r) && r != '\x1b' })
}

// hasBinarySize reports whether b is as long as the binary form of a UUID or of a type of net/netip.
func hasBinarySize(b []byte) bool { return slices.Contains([]int{4, 5, 6, 16, 17, 18}, len(b)) }

// isTextWithControls reports whether b is UTF-8 whose control characters are those of logs and records, such as
// separators. Other binary forms have lower bytes, as their versions, signs and lengths.
func isTextWithControls(b []byte) bool {
	return !hasBinarySize(b) && utf8.Valid(b) && !slices.ContainsFunc(b, func(c byte) bool { return c < '\a' })
}

// mayBePrintedString reports whether bare bytes may be a string that is not UTF-8. [Print] shows that as bytes, and an
// operator can store it again without any mark. Most binary forms have control bytes, and the others have known sizes.
func mayBePrintedString(b []byte) bool {
	return !hasBinarySize(b) && looksLikeText(bytes.ToValidUTF8(b, []byte("?")))
}

// toTextForm returns the encoding of data for a t that is stored as text, or nil if it stays as it is.
func toTextForm(data []byte, wasString bool, t reflect.Type) (converted []byte, ok bool) {
	switch {
	case wasString:
		return nil, true
	case len(data) == len(uuid.UUID{}) && isUUID(t) && !readsText(data, t).IsValid(): // as other packages store it
		converted, err := Marshal(uuid.UUID(data))
		return converted, err == nil
	}
	return nil, looksLikeText(data) || readsText(data, t).IsValid()
}

// isUUID reports whether t is the standard UUID, or only wraps it.
func isUUID(t reflect.Type) bool {
	for t.Kind() == reflect.Struct && t.NumField() == 1 {
		t = t.Field(0).Type
	}
	return t == reflect.TypeFor[uuid.UUID]()
}

// toBinaryForm returns the encoding of data for a t that is stored in binary and also reads text, or nil if it stays as
// it is.
func toBinaryForm(data []byte, wasString bool, t reflect.Type) (converted []byte, ok bool) {
	if !looksLikeText(data) || (!wasString && mayBeBinary(data, t)) {
		return nil, true
	}

	v := readsText(data, t)
	if !v.IsValid() {
		return nil, !wasString // UnmarshalBinary judges bytes
	}
	converted, err := Marshal(v.Interface())
	return converted, err == nil
}

// mayBeBinary reports whether a t can have written data, although that is text.
func mayBeBinary(data []byte, t reflect.Type) bool {
	// Any 16 or more characters are also a binary address with a zone. Those that spell an address, as net.IP stores it,
	// would be in ranges that are not assigned.
	if t == reflect.TypeFor[netip.Addr]() && len(data) >= 16 {
		return false
	}

	v, isBinary := reflect.TypeAssert[interface {
		encoding.BinaryMarshaler
		encoding.BinaryUnmarshaler
	}](reflect.New(t))
	if !isBinary || v.UnmarshalBinary(bytes.Clone(data)) != nil {
		return false
	}
	again, err := v.MarshalBinary()
	return err != nil || looksLikeText(again)
}

// readsText returns a pointer to the t with that text, or an invalid value if there is none.
func readsText(data []byte, t reflect.Type) reflect.Value {
	v := reflect.New(t)
	if own, ok := reflect.TypeAssert[encoding.TextUnmarshaler](v); !ok || own.UnmarshalText(bytes.Clone(data)) != nil {
		return reflect.Value{}
	}
	return v
}

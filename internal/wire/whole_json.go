package wire

import (
	"cmp"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// WholeInJSON returns an error if encoding/json drops data of v that no tag leaves out. It judges the value instead of
// its type, so a field that is empty does no harm. encoding/json must have accepted v.
func WholeInJSON(v any) error { return checkJSONValue(reflect.ValueOf(v), 0) }

func checkJSONValue(v reflect.Value, depth int) error {
	// The limit ends a cycle that encoding/json has not followed, in a field that it has omitted.
	if !v.IsValid() || depth > maxHops || !hasParts(v.Type()) {
		return nil
	}
	if v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		return checkJSONValue(v.Elem(), depth+1)
	}

	plan := jsonPlanOf(v)
	if plan.refusal != nil {
		return plan.refusal
	}
	for _, f := range plan.dropped {
		if member, err := v.FieldByIndexErr(f.index); err == nil && !isEmpty(member) {
			return f.refusal
		}
	}
	if plan.ownMethod {
		return checkPrecision(v)
	}

	switch v.Kind() {
	case reflect.Struct:
		for _, index := range plan.written {
			member, _ := v.FieldByIndexErr(index) // which is invalid behind a nil pointer
			if err := checkJSONValue(member, depth+1); err != nil {
				return err
			}
		}
	case reflect.Map:
		for at := v.MapRange(); at.Next(); {
			if err := cmp.Or(checkJSONValue(at.Key(), depth+1), checkJSONValue(at.Value(), depth+1)); err != nil {
				return err
			}
		}
	default:
		for i := 0; i < v.Len() && hasParts(v.Type().Elem()); i++ {
			if err := checkJSONValue(v.Index(i), depth+1); err != nil {
				return err
			}
		}
	}
	return nil
}

func hasParts(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Struct, reflect.Map, reflect.Slice, reflect.Array, reflect.Pointer, reflect.Interface:
		return true
	default:
		return false
	}
}

// jsonPlan says what encoding/json writes of a type.
type jsonPlan struct {
	refusal   error // of every value
	ownMethod bool
	written   [][]int // the paths of fields
	dropped   []droppedField
}

// droppedField must be empty.
type droppedField struct {
	index   []int
	refusal error
}

// encoding/json calls the methods of a pointer only for a value that has an address.
var addressedPlans, fixedPlans memo[*jsonPlan]

func jsonPlanOf(v reflect.Value) *jsonPlan {
	if v.CanAddr() {
		return addressedPlans.of(v.Type(), func(t reflect.Type) *jsonPlan { return newJSONPlan(t, reflect.PointerTo(t)) })
	}
	return fixedPlans.of(v.Type(), func(t reflect.Type) *jsonPlan { return newJSONPlan(t, t) })
}

// jsonMarshalerOf returns the method of receiver that encoding/json calls, or nil.
func jsonMarshalerOf(receiver reflect.Type) *codecMethod {
	return firstMethod(jsonMarshalers, receiver)
}

func firstMethod(methods []*codecMethod, receiver reflect.Type) *codecMethod {
	for _, method := range methods {
		if receiver.Implements(method.iface) {
			return method
		}
	}
	return nil
}

func newJSONPlan(t, receiver reflect.Type) *jsonPlan {
	p := &jsonPlan{}
	encoder := jsonMarshalerOf(receiver)
	p.dropBeside(t, encoder, "written")
	p.dropBeside(t, firstMethod(jsonUnmarshalers, reflect.PointerTo(t)), "read")

	if encoder != nil {
		p.ownMethod = true
	} else if t.Kind() == reflect.Struct {
		p.addWritten(t, p.collect(t, nil, nil))
		if t.NumField() == 0 && receiver.Implements(reflect.TypeFor[error]()) { // as context.DeadlineExceeded
			p.refusal = fmt.Errorf("%v would arrive empty: %s", t, adviceForErrorInJSON)
		}
	}
	return p
}

// dropBeside drops the fields of t that a promoted method cannot see. method may be nil.
func (p *jsonPlan) dropBeside(t reflect.Type, method *codecMethod, verb string) {
	if method == nil {
		return
	}
	l := method.loanTo(t)
	for _, f := range l.beside {
		if !isLeftOutOfJSON(f) {
			p.drop(f, `%v is %s as what it embeds alone, so %s would be lost: give the embedded %s a field name, `+
				`or the type its own %s, or tag the other fields with json:"-"`, t, verb, f.Name, l.lenders[0].Name, method.name)
		}
	}
}

func (p *jsonPlan) drop(f reflect.StructField, format string, args ...any) {
	p.dropped = append(p.dropped, droppedField{f.Index, fmt.Errorf(format, args...)})
}

// collect returns the fields that t and its embedded structs offer to encoding/json, with their whole paths as Index,
// and adds the others to p. outer are the types that embed t.
func (p *jsonPlan) collect(t reflect.Type, path []int, outer []reflect.Type) (offered []reflect.StructField) {
	outer = append(outer, t)
	message := isProtobuf(t)
	if message && isOpaque(t) {
		p.refusal = fmt.Errorf("%v is an opaque protobuf message, which would arrive empty: %s", t, wrapInJSON)
	}

	for f := range t.Fields() {
		f.Index = slices.Concat(path, f.Index)
		in := pointedTo(f.Type)
		embedsStruct := f.Anonymous && in.Kind() == reflect.Struct
		tag := strings.Split(f.Tag.Get("json"), ",")

		switch {
		case message && undeclaredData(f) != "":
			p.drop(f, "a %v has protobuf %s, which would be lost: leave out api.JSON, and %s", t, undeclaredData(f), wrapInBinary)
		case isLeftOutOfJSON(f) || (message && isBookkeeping(f)):
		case message && isOneof(f):
			p.drop(f, "%v.%s is a protobuf oneof, which encoding/json cannot decode: %s", t, f.Name, wrapInJSON)
		case !f.IsExported() && !embedsStruct:
			if !fillsUnexportedFields(t) {
				p.drop(f, "%v.%s is unexported, so it would be lost: %s", t, f.Name, adviceForUnexportedInJSON(outer))
			}
		case hasOption(f, "partial"):
		case (embedsStruct && tag[0] == "") || (slices.Contains(tag[1:], "embed") && in.Kind() == reflect.Struct):
			if !slices.Contains(outer, in) {
				offered = append(offered, p.collect(in, f.Index, outer)...)
			}
		default:
			offered = append(offered, f)
		}
	}
	return offered
}

// addWritten applies the rule of encoding/json for fields of one name: the outermost wins, or else the only one that
// has the name from a tag. A field that another overrides is left out on purpose, but in a tie all are lost.
func (p *jsonPlan) addWritten(t reflect.Type, offered []reflect.StructField) {
	tagged := func(f reflect.StructField) string { return strings.Split(f.Tag.Get("json"), ",")[0] }
	key := func(f reflect.StructField) string { return cmp.Or(tagged(f), f.Name) }
	rank := func(f reflect.StructField) int { return 2*len(f.Index) - min(len(tagged(f)), 1) }

	for i, f := range offered {
		overridden, tied := false, false
		for j, other := range offered {
			if i != j && key(other) == key(f) {
				overridden = overridden || rank(other) < rank(f)
				tied = tied || rank(other) == rank(f)
			}
		}

		switch {
		case overridden:
		case tied:
			p.drop(f, "%v has two fields that are encoded as %q, so both would be lost: "+
				"give one of them another json name, or its embedded struct a field name", t, key(f))
		default:
			p.written = append(p.written, f.Index)
		}
	}
}

func isLeftOutOfJSON(f reflect.StructField) bool { return f.Tag.Get("json") == "-" || isLeftOut(f) }

// fillsUnexportedFields reports whether t has a decoder that can derive them from its exported fields.
func fillsUnexportedFields(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	decodes := pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) || pointer.Implements(reflect.TypeFor[jsonv2.UnmarshalerFrom]())
	return decodes && !hidden(t) && jsonMarshalerOf(pointer) == nil
}

const adviceForErrorInJSON = "send the error's text as a string"

// adviceForUnexportedInJSON returns the step for a field of the last of types, each of which embeds the next.
func adviceForUnexportedInJSON(types []reflect.Type) string {
	t := types[len(types)-1]
	pointer := reflect.PointerTo(t)
	switch {
	case jsonMarshalerOf(reflect.PointerTo(types[0])) != nil:
		return fmt.Sprintf("%v encodes itself by pointer only, so put a pointer to it into the map or interface", types[0])
	case jsonMarshalerOf(pointer) != nil:
		return "its methods do not apply where it is embedded, so give it a field name"
	case pointer.Implements(reflect.TypeFor[error]()):
		return adviceForErrorInJSON
	case way(t, 0) >= 0:
		return "leave out api.JSON, or send it as a string"
	}
	return `export it, or tag it with json:"-"; if the type is not yours, leave out api.JSON, or send the data in another type, ` +
		`or accept the loss with msgpack:",partial" on a field that holds or embeds it`
}

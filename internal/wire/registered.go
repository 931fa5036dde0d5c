package wire

import (
	"bytes"
	"reflect"
	"runtime"
	"strings"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// hasRegisteredCodec reports whether the program has given msgpack.Register a function for t or for the
// type of a field. The registry cannot be queried, and such a function may change only some values.
// So this encodes and decodes the zero value, and looks at who writes and reads the bytes.
func hasRegisteredCodec(t reflect.Type) (found bool) {
	defer func() { found = recover() != nil || found }()
	var spy callerSpy
	zero := reflect.New(t).Interface()
	return msgpack.NewEncoder(&spy).Encode(zero) != nil || msgpack.NewDecoder(&spy).Decode(zero) != nil || spy.foreign
}

var registeredDecoders memo[bool]

// hasRegisteredDecoder reports whether the program has given msgpack.Register a decoder for t or *t.
// The types of fields and elements do not count, because it decodes only an empty map.
func hasRegisteredDecoder(t reflect.Type) bool {
	return registeredDecoders.of(t, hasRegisteredDecoderNow)
}

func hasRegisteredDecoderNow(t reflect.Type) (found bool) {
	defer func() { found = recover() != nil || found }()

	spy := callerSpy{Buffer: *bytes.NewBuffer([]byte{msgpcode.FixedMapLow})}
	_ = msgpack.NewDecoder(&spy).Decode(reflect.New(reflect.PointerTo(t)).Interface()) // only the reader matters
	return spy.foreign
}

// callerSpy is a buffer that notes whether code other than msgpack and the functions above has used it.
type callerSpy struct {
	bytes.Buffer
	foreign bool
}

func (s *callerSpy) Write(p []byte) (int, error) { s.note(); return s.Buffer.Write(p) }
func (s *callerSpy) WriteByte(c byte) error      { s.note(); return s.Buffer.WriteByte(c) }
func (s *callerSpy) ReadByte() (byte, error)     { s.note(); return s.Buffer.ReadByte() }

func (s *callerSpy) note() {
	const own = 3 // runtime.Callers, note, and the method that called it
	stack := make([]uintptr, 64)
	frames := runtime.CallersFrames(stack[:runtime.Callers(own, stack)])
	frame, _ := frames.Next()
	for inMsgpack(frame) {
		frame, _ = frames.Next()
	}
	s.foreign = s.foreign || !strings.Contains(frame.Function, "/wire.hasRegistered")
}

func inMsgpack(frame runtime.Frame) bool {
	return strings.HasPrefix(frame.Function, "github.com/vmihailenco/msgpack/")
}

package wire

import (
	"io"
	"reflect"
	"runtime"

	"github.com/vmihailenco/msgpack/v5"
)

// codecTrace has the call stacks on which msgpack writes and reads the first byte of a type. A function
// that is later given to msgpack.Register changes one of them. Comparing them is much cheaper than
// [hasRegisteredCodec], which looks up the names of the callers for every byte.
//
// The types of fields need no trace, because msgpack fixes their codecs at a struct's first use.
type codecTrace struct{ write, read stackRecorder }

// traceCodec returns the present stacks of t, without the frames of its own callers.
func traceCodec(t reflect.Type) codecTrace {
	trace := codecTrace{write: stackRecorder{depth: maxTraceDepth}, read: stackRecorder{depth: maxTraceDepth}}
	trace.record(t)
	trace.write.trim()
	trace.read.trim()
	return trace
}

// isCurrent reports whether msgpack still takes the same calls for t.
func (c *codecTrace) isCurrent(t reflect.Type) bool {
	now := codecTrace{write: stackRecorder{depth: c.write.depth}, read: stackRecorder{depth: c.read.depth}}
	now.record(t)
	return now == *c
}

// record must have the same return addresses for all of its callers.
//
//go:noinline
func (c *codecTrace) record(t reflect.Type) {
	defer func() { _ = recover() }() // a registered function is the user's

	// Both fail at their first byte.
	zero := reflect.New(t).Interface()
	_ = msgpack.NewEncoder(&c.write).Encode(zero)
	_ = msgpack.NewDecoder(&c.read).Decode(zero)
}

// maxTraceDepth is about twice the number of calls that msgpack makes for a flat type.
const maxTraceDepth = 16

// stackRecorder is a reader and writer that records its callers, and then fails.
type stackRecorder struct {
	depth   int // how many callers to record
	callers [maxTraceDepth]uintptr
}

func (s *stackRecorder) Write([]byte) (int, error) { return 0, s.fail() }
func (s *stackRecorder) WriteByte(byte) error      { return s.fail() }
func (s *stackRecorder) Read([]byte) (int, error)  { return 0, s.fail() }
func (s *stackRecorder) ReadByte() (byte, error)   { return 0, s.fail() }
func (s *stackRecorder) UnreadByte() error         { return s.fail() }

func (s *stackRecorder) fail() error {
	const own = 3 // runtime.Callers, fail, and the method that called it
	runtime.Callers(own, s.callers[:s.depth])
	return io.ErrClosedPipe
}

// trim drops the callers beyond the first one outside msgpack.
func (s *stackRecorder) trim() {
	for i, pc := range s.callers {
		if frame, _ := runtime.CallersFrames([]uintptr{pc}).Next(); !inMsgpack(frame) {
			s.depth = i + 1
			clear(s.callers[s.depth:])
			return
		}
	}
}

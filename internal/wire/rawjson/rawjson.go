// Package rawjson looks into JSON text without decoding it, so that its size is known before any
// memory is spent on it. The functions return parts of their input. They do not validate: on invalid
// text they are safe, but their results mean nothing.
package rawjson

import (
	"bytes"
	"encoding/json"
	"iter"
)

func isSeparator(c byte) bool { return c <= ' ' || c == ',' || c == ':' }

// nesting returns 1 for an opening bracket, -1 for a closing one, and otherwise 0.
func nesting(c byte) int {
	switch c {
	case '{', '[':
		return 1
	case '}', ']':
		return -1
	}
	return 0
}

// next returns the bounds of the first bracket or scalar at or after from. They are equal if there is none.
func next(doc []byte, from int) (start, end int) {
	for start = from; start < len(doc) && isSeparator(doc[start]); start++ {
	}
	end = start + 1
	switch {
	case start >= len(doc):
		return len(doc), len(doc)
	case doc[start] == '"':
		for ; end < len(doc) && doc[end] != '"'; end++ {
			if doc[end] == '\\' {
				end++
			}
		}
		return start, min(end+1, len(doc))
	case nesting(doc[start]) == 0:
		for end < len(doc) && !isSeparator(doc[end]) && nesting(doc[end]) == 0 && doc[end] != '"' {
			end++
		}
	}
	return start, end
}

// Measure returns the number of values and keys in doc, and how deeply they are nested.
func Measure(doc []byte) (elements, depth int) {
	level := 0
	for start, end := next(doc, 0); start < end; start, end = next(doc, end) {
		step := nesting(doc[start])
		level += step
		if step >= 0 {
			elements, depth = elements+1, max(depth, level)
		}
	}
	return elements, depth
}

// Items yields the elements of an array, or the keys and values of an object in turn, each with its
// offset in doc.
func Items(doc []byte) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		_, opened := next(doc, 0)
		level, from := 0, 0
		for start, end := next(doc, opened); start < end; start, end = next(doc, end) {
			if level == 0 {
				from = start
			}
			level += nesting(doc[start])
			if level < 0 || (level == 0 && !yield(from, doc[from:end])) {
				return
			}
		}
	}
}

// Members yields the keys of an object, still quoted, and their values.
func Members(doc []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		var key []byte
		for _, item := range Items(doc) {
			switch {
			case key == nil:
				key = item
			case !yield(key, item):
				return
			default:
				key = nil
			}
		}
	}
}

// IsNumber reports whether a value is a number.
func IsNumber(value []byte) bool {
	return len(value) > 0 && (value[0] == '-' || ('0' <= value[0] && value[0] <= '9'))
}

// Numbers yields the numbers at any depth.
func Numbers(doc []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for start, end := next(doc, 0); start < end; start, end = next(doc, end) {
			if IsNumber(doc[start:end]) && !yield(doc[start:end]) {
				return
			}
		}
	}
}

// Unquote returns the content of a string, and "" for any other value.
func Unquote(value []byte) (s string) {
	switch {
	case len(value) < 2 || value[0] != '"':
	case bytes.IndexByte(value, '\\') < 0:
		s = string(value[1 : len(value)-1])
	default:
		_ = json.Unmarshal(value, &s) // s stays empty if the string is invalid
	}
	return s
}

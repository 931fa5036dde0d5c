package linear

// Counter is the model of a counter that starts at 0. A call adds its input and returns the sum,
// so adding 0 is a read.
func Counter() Model[int64, int64] {
	return NewModel(int64(0), func(sum, delta int64, out *int64) (int64, bool) {
		return sum + delta, out == nil || *out == sum+delta
	})
}

// Access is a call on a [Register]: a write of Value, or else a read.
type Access[T comparable] struct {
	Write bool
	Value T
}

// Register is the model of one value, such as a key, that starts as the zero T. A read returns
// the value. The result of a write is ignored.
func Register[T comparable]() Model[Access[T], T] {
	var zero T
	return NewModel(zero, func(value T, in Access[T], out *T) (T, bool) {
		if in.Write {
			return in.Value, true
		}
		return value, out == nil || *out == value
	})
}

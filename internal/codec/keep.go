package codec

// Keep returns a copy of a user's value that c has read, for a table that will never write to it or look into it.
func Keep(c *Coder, value []byte) []byte {
	n := len(value)
	if c.zeros == nil || n == 0 {
		return append([]byte(nil), value...)
	}
	if len(*c.zeros) < n {
		*c.zeros = make([]byte, 2*n)
	}
	return (*c.zeros)[:n:n]
}

// DiscardValues makes [Keep] return shared zeros of each value's length, for c and its sections. A state that is
// read in this way passes the same checks in less memory, and is of no other use.
func DiscardValues(c *Coder) { c.zeros = new([]byte) }

// DiscardsValues reports whether [DiscardValues] was called for c.
func DiscardsValues(c *Coder) bool { return c.zeros != nil }

package codec

// Observer is called for each value that a coder writes. zero says that it is 0, false or empty, and
// offset is about where it stands in the output. Tests find out by this which fields a state never sets.
type Observer func(zero bool, offset int)

// Observe makes a writer report its values to o.
func (c *Coder) Observe(o Observer) { c.observer = o }

func (c *Coder) observe(v uint64) {
	if c.observer != nil {
		c.observer(v == 0, len(c.Buf))
	}
}

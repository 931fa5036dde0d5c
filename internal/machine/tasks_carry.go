package machine

// maxCarry is the limit of [TaskSpec].Carry.
const maxCarry = 1 << 10

// How a carry is coded in a message.
const (
	noCarry   = 0
	sameCarry = 1 // as the last one that was coded in full
	newCarry  = 2 // a string follows
)

// carry codes the carry of one task in a list. The tasks of a batch share theirs, and 16 384 copies
// would not fit in a command.
func (c *coder) carry(v *string) {
	how := uint8(newCarry)
	switch *v {
	case "":
		how = noCarry
	case c.carried:
		how = sameCarry
	}
	switch c.u8(&how); how {
	case noCarry:
	case sameCarry:
		if c.reading {
			*v = c.carried
		}
	case newCarry:
		c.str(v)
		c.carried = *v
	default:
		c.fail("carry")
	}
}

// carry returns the task's carry. It is kept for as long as the payload.
func (x *task) carry() string {
	if x.more == nil || x.more.carried == nil {
		return ""
	}
	return *x.more.carried
}

// keepCarry stores a carry, before the task's bytes are counted.
func (x *task) keepCarry(carry string) {
	if carry != "" {
		x.extra().carried = new(carry)
	}
}

package tasktable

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

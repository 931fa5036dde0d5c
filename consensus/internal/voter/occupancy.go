package voter

import "github.com/clatter-go/clatter/internal/machine"

// Occupancy says what holds the memory of the applied state. It returns nil if that has room, or cannot be read.
func (v *Voter) Occupancy() *machine.Occupancy {
	var o *machine.Occupancy
	if err := v.observe(func(m *machine.Machine) { o = m.Occupancy() }); err != nil || o == nil {
		return nil
	}

	for next := ""; ; {
		if err := v.observe(func(m *machine.Machine) { next = m.AddKeyOccupancy(o, next) }); err != nil {
			return nil
		}
		if next == "" {
			return o
		}
	}
}

// observe calls read between two entries. Its error is a *machine.PanicError.
func (v *Voter) observe(read func(*machine.Machine)) (err error) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if err := v.machine.Err(); err != nil {
		return err
	}

	defer machine.Contain("measuring the state", &err)
	read(v.machine)
	return nil
}

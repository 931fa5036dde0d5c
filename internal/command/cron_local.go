package command

import "github.com/clatter-go/clatter/internal/codec"

// A local time is what the clocks of a schedule's zone show at a tick, in ns and as if the zone were UTC. Nodes with
// different zone databases give a tick different instants, but the same local time. It is 0 for a schedule whose ticks
// are told apart by their instants alone, and below cluster version 10.

// LocalTick is a tick as one node has computed it.
type LocalTick struct {
	At    int64 // Unix ns
	Local int64
}

// Fields codes the tick.
func (m *LocalTick) Fields(k *codec.Coder) {
	k.Int64(&m.At)
	k.Int64(&m.Local)
}

// LocalProgress is how far a schedule has come in local time.
type LocalProgress struct {
	Taken    int64     // no tick up to this local time is taken any more
	Expected LocalTick // the tick that follows, which is not missed before its At
}

// Fields codes the progress.
func (m *LocalProgress) Fields(k *codec.Coder) {
	k.Int64(&m.Taken)
	m.Expected.Fields(k)
}

// LocalTicks accompanies the ticks of a command.
type LocalTicks struct {
	Locals    []uint64  // the local time of each tick, or none
	Following LocalTick // the sender's first tick that is neither among them nor given up
}

// Fields codes the local times.
func (m *LocalTicks) Fields(k *codec.Coder) {
	codec.Uint64s(k, &m.Locals)
	m.Following.Fields(k)
}

// From returns the first tick that a command has left if only n of its ticks are taken.
func (m *LocalTicks) From(ticks []uint64, n int) LocalTick {
	if n < min(len(ticks), len(m.Locals)) {
		return LocalTick{At: int64(ticks[n]), Local: int64(m.Locals[n])}
	}
	return m.Following
}

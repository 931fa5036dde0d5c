package machine

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/locktable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// keyRoom is charged for a key beside its bytes, about what its record and its places
// in the trees take. Without it a million keys of one byte would be free.
const keyRoom = 128

func recordSize(r *record) uint64 { return keySize(len(r.Key), len(r.Value)) }

func keySize(key, value int) uint64 { return uint64(key) + uint64(value) + keyRoom }

// dirSize is of the number of a directory. It outlives the directory's keys, until a
// Delete: a directory that started again would give a number to two keys.
func dirSize(dir string) uint64 { return uint64(len(dir)) + keyRoom }

// lacks refuses the transaction that would break a bound. One that makes the store larger
// in nothing is never refused, or a full store could not be emptied: neither by deletes,
// nor by a put that shortens a value. Nor is one that uses a reservation.
//
// First it looks at the transaction alone, as if all keys were new. That is nearly always
// enough, and saves a look-up for each key; growth counts exactly.
func (t *keys) lacks(c *command.Txn, reserved locktable.Reservations) command.Result {
	if _, ok := reserved.Covering(c); ok {
		return command.Result{}
	}
	var most size
	for i := range c.Ops {
		most.add(&c.Ops[i])
	}
	now := t.used(reserved)
	if lets(t.limit, now, most) == nil {
		return command.Result{}
	}
	if broken := lets(t.limit, now, t.growth(c)); broken != nil {
		return *broken
	}
	return command.Result{}
}

// size is what there is of keys, or how much more of them there will be.
type size struct{ keys, bytes, dirs int64 }

// add counts what an operation leaves behind.
func (s *size) add(op *command.KeyOp) {
	switch op.Kind {
	case command.KeyAppend:
		s.dirs++
		s.bytes += int64(dirSize(op.Key) + keySize(len(op.Key)+command.KeyDigits, len(op.Value)))
		s.keys++
	case command.KeyPut, command.KeyUpdate:
		s.bytes += int64(keySize(len(op.Key), len(op.Value)))
		s.keys++
	}
}

// lets returns the answer that says which bound forbids more, or nil.
func lets(l *command.Bounds, now, more size) *command.Result {
	for _, one := range []struct {
		now, more int64
		most      uint64
		bound     command.BoundID
		what      string
	}{
		{now.keys, more.keys, l.Keys, command.BoundKeys, "keys"},
		{now.bytes, more.bytes, l.KeyBytes, command.BoundKeyBytes, "bytes of keys and values"},
		{now.dirs, more.dirs, l.Dirs, command.BoundDirs, "directories with numbered keys"},
	} {
		if one.more > 0 && uint64(one.now+one.more) > one.most {
			r := table.Full(one.bound, one.what, one.most)
			return &r
		}
	}
	return nil
}

// growth is by how much a transaction makes the store larger. A key counts as its last
// operation leaves it, less what it was before.
func (t *keys) growth(c *command.Txn) (g size) {
	last, numbered := map[string]*command.KeyOp{}, map[string]bool{}
	for i := range c.Ops {
		op := &c.Ops[i]
		if op.Kind != command.KeyAppend {
			last[op.Key] = op
			continue
		}
		g.add(op)
		if numbered[op.Key] || t.appended[op.Key] != 0 {
			g.dirs--
			g.bytes -= int64(dirSize(op.Key))
		}
		numbered[op.Key] = true
	}
	// The order of a map does no harm here, because sums do not depend on it (R1).
	for key, op := range last {
		g.add(op)
		if old, ok := t.get(key); ok {
			g.keys--
			g.bytes -= int64(recordSize(&old))
		}
	}
	return g
}

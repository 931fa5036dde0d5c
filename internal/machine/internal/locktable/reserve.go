package locktable

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// Reservations has the key that each hold has reserved. A reservation ends with its hold.
type Reservations map[command.HoldRef]string

// Set reserves a key for a hold.
func (r *Reservations) Set(hold command.HoldRef, key string) {
	if *r == nil {
		*r = Reservations{}
	}
	(*r)[hold] = key
}

// Covering returns the hold whose reservation a transaction uses.
func (r Reservations) Covering(c *command.Txn) (hold command.HoldRef, ok bool) {
	if len(c.Ops) != 1 || (c.Ops[0].Kind != command.KeyPut && c.Ops[0].Kind != command.KeyUpdate) {
		return hold, false
	}
	for i := range c.Guards {
		if r[c.Guards[i].Hold] == c.Ops[0].Key {
			return c.Guards[i].Hold, true
		}
	}
	return hold, false
}

func (r Reservations) holds() []command.HoldRef {
	return slices.SortedFunc(maps.Keys(r), func(a, b command.HoldRef) int {
		return cmp.Or(cmp.Compare(a.Session, b.Session), cmp.Compare(a.Seq, b.Seq))
	})
}

// Fields codes the reservations in the order of their holds.
func (r *Reservations) Fields(k *codec.Coder) {
	holds := r.holds()
	n := k.Count(len(holds))
	for i := 0; i < n && k.Err == nil; i++ {
		var hold command.HoldRef
		if !k.Reading {
			hold = holds[i]
		}
		key := (*r)[hold]
		hold.Fields(k)
		k.String(&key)
		if k.Reading {
			r.Set(hold, key)
		}
	}
}

// Check verifies that no reservation has outlived its hold.
func (r Reservations) Check(all Sessions) error {
	for _, hold := range r.holds() {
		if s := all.Known(hold.Session); s == nil || s.requests[hold.Seq] == nil {
			return fmt.Errorf("L3: key %q is reserved for a hold that has ended", r[hold])
		}
	}
	return nil
}

package table

import (
	"math"
	"sort"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// When a wall clock that jumped forward is set right, the start times, deadlines and unique windows
// from before the jump get their time back. Visiting them all would pause the cluster, so the stored
// times stay as they are and every reader adds the corrections. An alarm that is set for a stored time
// can only ring too early, and is then set again.

// Correction is the time that one jump took from the tasks up to Last.
type Correction struct {
	Last command.TaskID
	By   uint64 // ns
	Now  uint64 // real time at which the clock was set right
}

// Fields codes it for a snapshot.
func (c *Correction) Fields(k *codec.Coder) {
	k.Uint64((*uint64)(&c.Last))
	k.Uint64(&c.By)
	k.Uint64(&c.Now)
}

// Corrections are in the order in which they were made, which is also that of their tasks.
type Corrections []Correction

// Corrected is how many corrections the stored times of a record include.
type Corrected uint16

// Fields codes it for a snapshot.
func (n *Corrected) Fields(k *codec.Coder) {
	v := uint64(*n)
	k.Uint64(&v)
	if v > math.MaxUint16 {
		k.Fail("number of clock corrections")
	}
	if k.Reading {
		*n = Corrected(v)
	}
}

// Add ignores a correction that a record could not count. Its tasks keep their earlier times.
func (all *Corrections) Add(c Correction) {
	if len(*all) < math.MaxUint16 {
		*all = append(*all, c)
	}
}

// Owed returns the corrections that the stored times of a task, or of its unique key, lack.
func (all Corrections) Owed(id command.TaskID, have Corrected) Corrections {
	rest := all[min(int(have), len(all)):]
	return rest[sort.Search(len(rest), func(i int) bool { return rest[i].Last >= id }):]
}

// Fields codes it for a snapshot.
func (all *Corrections) Fields(k *codec.Coder) {
	codec.List(k, (*[]Correction)(all))
	if len(*all) > math.MaxUint16 {
		k.Fail("number of clock corrections")
	}
}

// Count returns what a record has that includes all of them.
func (all Corrections) Count() Corrected { return Corrected(min(len(all), math.MaxUint16)) }

// Delay returns a stored time of a task, or of its unique key, with the corrections that it lacks. 0 is none.
func (all Corrections) Delay(at uint64, id command.TaskID, have Corrected) uint64 {
	if at != 0 {
		for _, c := range all.Owed(id, have) {
			at = Later(at, c.By)
		}
	}
	return at
}

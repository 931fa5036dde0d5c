package machine

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// counters are numbers by name, and in a space of their own blocks of unique ids. Both
// stay until a Delete: a counter that were forgotten would count twice.
type counters struct {
	timeless
	values map[string]uint64 // two's complement
	blocks map[string]uint64 // the last id given, with its incarnation on top
	floor  uint64            // no id of a deleted name is above it; new names begin there
	limit  *command.Bounds

	savedValues, savedBlocks table.MapBarrier

	nameBytes uint64 // of both maps
}

func newCounters() counters {
	return counters{values: map[string]uint64{}, blocks: map[string]uint64{}}
}

// maxBlock lets some thousand blocks of the greatest size fit an incarnation.
const maxBlock = 1 << 30

// add wraps around at the ends of int64, as Go's own addition does.
func (t *counters) add(c *command.Add) command.Result {
	if why := command.NameProblem(c.Name); why != "" {
		return table.Invalid("counter " + why)
	}
	v := t.values[c.Name] + uint64(c.Delta)
	if t.lacks(c.Name, v) {
		return table.Full(command.BoundCounters, "counters that are not 0", t.limit.Counters)
	}
	t.set(c.Name, v)
	return command.Result{N: v}
}

// swap compares before it looks for room: whoever holds a wrong idea of the value learns
// the right one even where one more counter would be refused.
func (t *counters) swap(c *command.SwapCounter) command.Result {
	if why := command.NameProblem(c.Name); why != "" {
		return table.Invalid("counter " + why)
	}
	if v := t.values[c.Name]; v != uint64(c.Old) {
		return command.Result{Code: command.Conflict, N: v}
	}
	if t.lacks(c.Name, uint64(c.New)) {
		return table.Full(command.BoundCounters, "counters that are not 0", t.limit.Counters)
	}
	t.set(c.Name, uint64(c.New))
	return command.Result{N: uint64(c.New)}
}

// lacks reports whether v would need a record for which there is no room. A 0 needs none,
// so a counter is given back by setting it to that.
func (t *counters) lacks(name string, v uint64) bool {
	return v != 0 && t.values[name] == 0 && uint64(len(t.values)) >= t.limit.Counters
}

// set keeps no record of a 0: it reads as a counter that was never used.
func (t *counters) set(name string, v uint64) {
	t.savedValues.BeforeWrite(name)
	t.store(t.values, name, v)
}

// store sets a row of values or of blocks, or deletes it for a 0.
func (t *counters) store(values map[string]uint64, name string, v uint64) {
	rows := len(values)
	if v == 0 {
		delete(values, name)
	} else {
		values[name] = v
	}
	t.nameBytes += uint64((len(values) - rows) * len(name))
}

// block reserves ids of one name: unique and growing for ever, also over recoveries. What
// a caller does not use of its block is lost, because nobody could say whether it was
// used. The caller must wait until the clock has passed a block of small numbers, or a successor could repeat them.
func (t *counters) block(a *apply, c *command.IDBlock) command.Result {
	if why := command.NameProblem(c.Name); why != "" {
		return table.Invalid("id block " + why)
	}
	if c.Size == 0 || c.Size > maxBlock {
		return table.Invalid(fmt.Sprintf("an id block has 1 to %d ids, not %d", maxBlock, c.Size))
	}
	if t.blocks[c.Name] == 0 && uint64(len(t.blocks)) >= t.limit.Blocks {
		// A name that were forgotten to make room would give its ids a second time.
		return table.Full(command.BoundBlocks, "names of id blocks", t.limit.Blocks)
	}
	first := a.m.NextAfter(cmp.Or(t.blocks[c.Name], t.floor))
	last := first + c.Size - 1
	// Behind the last id of an incarnation begin those of the next, which must not be given before it.
	if !a.m.Small() && last>>command.CounterBits != a.m.Incarnation {
		return table.Full(command.NoBound, "ids of one name", 1<<command.CounterBits-1)
	}
	t.savedBlocks.BeforeWrite(c.Name)
	t.store(t.blocks, c.Name, last)
	if a.m.Small() {
		return command.Result{N: first, Token: command.Token(a.m.Lead(last, a.Clock))}
	}
	return command.Result{N: first}
}

func (t *counters) query(q *command.Query) command.Result { return command.Result{N: t.values[q.Name]} }

// list answers QueryCounters. A name that has only given ids is listed with the value 0.
func (t *counters) list(q *command.Query) command.Result {
	names, more := table.PageOfNames(q.Limit, func(name string) bool { return name > q.After && strings.HasPrefix(name, q.Name) }, t.values, t.blocks)
	page := command.CounterList{More: more}
	for _, name := range names {
		page.Counters = append(page.Counters, command.CounterEntry{Name: name, Value: int64(t.values[name])})
	}
	return command.Result{Body: command.Encode(&page)}
}

func (t *counters) ended(*apply, command.SessionID, bool) {}

func (t *counters) Fields(k *codec.Coder) {
	numbers(k, &t.savedValues, t.values)
	numbers(k, &t.savedBlocks, t.blocks)
	if k.Reading {
		for _, values := range []map[string]uint64{t.values, t.blocks} {
			for name := range values {
				t.nameBytes += uint64(len(name))
			}
		}
	}
	if k.Has(version.Second) {
		k.Uint64(&t.floor)
	}
}

// numbers codes a map in the order of its names.
func numbers(k *codec.Coder, saved *table.MapBarrier, m map[string]uint64) {
	if !k.Reading {
		table.WriteMap(k, saved, m, func(k *codec.Coder, name string, v uint64) any {
			k.String(&name)
			k.Uint64(&v)
			return nil
		})
		return
	}
	n := k.Count(0)
	for i := 0; i < n && k.Err == nil; i++ {
		var name string
		var v uint64
		k.Recycle()
		k.String(&name)
		k.Uint64(&v)
		m[name] = v
	}
}

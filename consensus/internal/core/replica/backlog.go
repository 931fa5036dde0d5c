package replica

import (
	"time"

	"github.com/clatter-go/clatter/internal/flow"
)

const (
	minBacklogTime  = 80 * time.Millisecond
	maxBacklogBytes = 8 << 20
)

// backlog limits the writes and tasks that are in the log and not applied. Nothing overtakes them
// there, so they decide how long a renewal takes (protocol 38). The limit is half an election
// timeout to one and a half, so that a slow disk writes a full window before it counts as stalled.
type backlog struct {
	window  flow.Window
	flights []proposed
	tasks   bool // the Bulk line is served first
}

// proposed is the part of one proposal that counts against the window.
type proposed struct {
	end    uint64 // it is applied when load.applied reaches this
	parcel flow.Parcel
}

func newBacklog(election uint64) backlog {
	return backlog{window: flow.Window{Target: max(time.Duration(election/2), minBacklogTime), Max: maxBacklogBytes, Batches: true}}
}

// arrive takes note of the proposals that are applied.
func (b *backlog) arrive(applied, now uint64) {
	for len(b.flights) > 0 && b.flights[0].end <= applied {
		b.window.Done(b.flights[0].parcel, time.Duration(now))
		b.flights = b.flights[1:]
	}
}

// admit returns how many of the first commands of each line may be proposed now, and their bytes.
// When the next command of the first line does not fit, the other line waits too, or small
// commands could keep a large one out for ever.
func (b *backlog) admit(writes, tasks [][]byte, now uint64) (n, bytes [Lines]int) {
	waiting, order := [Lines][][]byte{Writes: writes, Bulk: tasks}, [...]Line{Writes, Bulk}
	if b.tasks {
		order = [...]Line{Bulk, Writes}
	}
	free, empty := b.window.Free(time.Duration(now)), b.window.Parcels() == 0
	for _, line := range order {
		for _, cmd := range waiting[line] {
			if len(cmd) > free && !empty {
				return n, bytes
			}
			free, empty = free-len(cmd), false
			n[line]++
			bytes[line] += len(cmd)
		}
	}
	return n, bytes
}

// depart notes a proposal with these bytes of each line. The lines take turns at being first.
func (b *backlog) depart(bytes [Lines]int, end, now uint64) {
	sum := bytes[Writes] + bytes[Bulk]
	if sum == 0 {
		return
	}
	b.flights = append(b.flights, proposed{end, b.window.Send(sum, time.Duration(now))})
	b.tasks = bytes[Bulk] == 0 || (!b.tasks && bytes[Writes] > 0)
}

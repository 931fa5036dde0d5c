package command

import "github.com/clatter-go/clatter/internal/codec"

// Summary is the Body of QuerySummary: what there is, and the first of each kind. Values
// of leaders are left out.
type Summary struct {
	Clock    uint64        // cluster time, ns
	Names    []NameSummary // of locks, elections and semaphores: in the order of their spaces
	Sessions uint64
	Nearest  []SessionInfo // of those, to the end of their time
	Queues   uint64
	Busiest  []QueueSummary // of those, the most tasks that are ready first
	Wall     WallClock
	Bounds   []BoundUsage

	MemoryDerived bool // see DeriveMemory
}

func (m *Summary) Fields(k *codec.Coder) {
	k.Uint64(&m.Clock)
	codec.List(k, &m.Names)
	k.Uint64(&m.Sessions)
	codec.List(k, &m.Nearest)
	k.Uint64(&m.Queues)
	codec.List(k, &m.Busiest)
	m.Wall.Fields(k)
	codec.List(k, &m.Bounds)
	if k.Reading || m.MemoryDerived { // the answers of earlier versions stay as they are
		k.Bool(&m.MemoryDerived)
	}
}

// NameSummary is one space of names.
type NameSummary struct {
	Used  uint64 // held, waited for or delayed
	Idle  uint64 // remembered beside those
	First []LockInfo
}

func (m *NameSummary) Fields(k *codec.Coder) {
	k.Uint64(&m.Used)
	k.Uint64(&m.Idle)
	codec.List(k, &m.First)
}

// QueueSummary is one queue.
type QueueSummary struct {
	Name string
	QueueStats
}

func (m *QueueSummary) Fields(k *codec.Coder) { k.String(&m.Name); m.QueueStats.Fields(k) }

// WallClock describes the leader's wall clock as of the last entry.
type WallClock struct {
	Time   int64  // Unix ns
	Behind uint64 // ns by which it is behind the wall clocks of earlier entries
	Jumps  uint64 // steps of more than WallTolerance that no outage explains
}

func (m *WallClock) Fields(k *codec.Coder) { k.Int64(&m.Time); k.Uint64(&m.Behind); k.Uint64(&m.Jumps) }

// WallTolerance is the largest error of a wall clock that is not reported, in ns.
const WallTolerance = 5 * second

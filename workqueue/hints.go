package workqueue

import (
	"cmp"
	"hash/crc32"
	"slices"
)

// hint says by gossip how many tasks of a queue wait at a node. By hints a thief chooses between two
// victims before it has asked either, and finds one whose news it has missed. A wrong one costs an ask.
type hint struct {
	queue uint64 // a checksum of mode and name, since a name may be as long as a whole rumour
	tasks int
}

// maxHints take 10 bytes each at most.
const maxHints = 24

// rumour is what a node gossips.
type rumour struct{ hints []hint }

func (m *rumour) fields(s *scribe) {
	array(s, &m.hints, func(h *hint) { s.num(&h.queue); s.int(&h.tasks) })
}

func (t *thief) checksum() uint64 {
	mode := byte(1) // the values of workqueue.Mode
	if t.queue.cfg.durable {
		mode = 0
	}
	return uint64(crc32.ChecksumIEEE(append([]byte{mode}, t.queue.queue...)))
}

// hints tells of the queues at which the most tasks wait; an idle node says nothing.
func hints(thieves []*thief) []byte {
	var m rumour
	for _, t := range thieves {
		if n := t.quarry.waiting(); n > 0 {
			m.hints = append(m.hints, hint{t.checksum(), min(n, 1<<30)})
		}
	}
	if len(m.hints) == 0 {
		return nil
	}
	slices.SortFunc(m.hints, func(a, b hint) int { return cmp.Compare(b.tasks, a.tasks) })
	m.hints = m.hints[:min(len(m.hints), maxHints)]
	return pack(&m)
}

// hinted takes the hints of another node. That a queue is not among them means nothing: it may be
// older than news which came on another way.
func hinted(thieves []*thief, from string, raw []byte) {
	var m rumour
	if unpack(raw, &m) != nil {
		return
	}
	for _, t := range thieves {
		queue := t.checksum()
		if i := slices.IndexFunc(m.hints, func(h hint) bool { return h.queue == queue }); i >= 0 {
			t.fed(from, m.hints[i].tasks)
		}
	}
}

package steal

import (
	"cmp"
	"hash/crc32"
	"slices"

	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
)

func (t *Thief) checksum() uint64 {
	mode := byte(1) // the values of workqueue.Mode
	if t.queue.Options.Durable {
		mode = 0
	}
	return uint64(crc32.ChecksumIEEE(append([]byte{mode}, t.queue.Name...)))
}

// EncodeHints tells of the queues at which the most tasks wait; an idle node says nothing.
func EncodeHints(thieves []*Thief) []byte {
	var m peermsg.Gossip
	for _, t := range thieves {
		if n := t.Queue.Waiting(); n > 0 {
			m.Hints = append(m.Hints, peermsg.Hint{Queue: t.checksum(), Tasks: min(n, 1<<30)})
		}
	}
	if len(m.Hints) == 0 {
		return nil
	}
	slices.SortFunc(m.Hints, func(a, b peermsg.Hint) int { return cmp.Compare(b.Tasks, a.Tasks) })
	m.Hints = m.Hints[:min(len(m.Hints), peermsg.MaxHints)]
	return peermsg.Encode(&m)
}

// ApplyHints takes the hints of another node. That a queue is not among them means nothing: it may be
// older than news which came on another way.
func ApplyHints(thieves []*Thief, from string, raw []byte) {
	var m peermsg.Gossip
	if peermsg.Decode(raw, &m) != nil {
		return
	}
	for _, t := range thieves {
		queue := t.checksum()
		if i := slices.IndexFunc(m.Hints, func(h peermsg.Hint) bool { return h.Queue == queue }); i >= 0 {
			t.Notify(from, m.Hints[i].Tasks)
		}
	}
}

package placement

// Summary stands in for shards that are at rest, so that a few others can be placed without visiting them.
// It keeps the lightest shard of each kind. If a placement moves none of those, it would move none of the
// rest either: they are allowed on the same nodes, and a heavier shard is less likely to improve the balance.
type Summary map[kind]total

// kind is all that placement knows about a shard, except its name and weight.
type kind struct {
	Slot
	pin, class string
	failed     bool
}

type total struct {
	lightest *Shard
	count    int
	load     int64
}

// Summarize returns the summary of some shards.
func Summarize(shards []Shard) Summary {
	s := Summary{}
	for i := range shards {
		sh := &shards[i]
		s.add(kind{sh.Slot, sh.Pin, sh.classKey(), sh.Failed}, total{sh, 1, int64(max(sh.Weight, 1))})
	}
	for k, t := range s { // the caller may reuse the slice
		t.lightest = new(*t.lightest)
		s[k] = t
	}
	return s
}

func (s Summary) add(k kind, t total) {
	if old, ok := s[k]; ok {
		t.count, t.load = t.count+old.count, t.load+old.load
		if old.lightest.Weight <= t.lightest.Weight {
			t.lightest = old.lightest
		}
	}
	s[k] = t
}

// Merge adds the shards of another summary.
func (s Summary) Merge(other Summary) {
	for k, t := range other {
		s.add(k, t)
	}
}

// Extend places the shards that have no node, given the summary of all shards that are not listed. It
// returns false if any other shard should move, which takes a call of [Placer.Place] with all of them.
// It changes nodes. The slots are valid until the next call.
func (pl *Placer) Extend(nodes []Node, shards []Shard, rest Summary) (slots []Slot, ok bool) {
	byName := map[string]*Node{}
	for i := range nodes {
		byName[nodes[i].Name] = &nodes[i]
	}
	listed := len(shards)
	for _, t := range rest {
		shards = append(shards, *t.lightest)
		if n := byName[t.lightest.Node]; n != nil {
			n.Used, n.load = n.Used+t.count-1, n.load+t.load-int64(max(t.lightest.Weight, 1))
		}
		if n := byName[t.lightest.Detour]; n != nil {
			n.Used += t.count - 1
		}
	}
	slots, _ = pl.Place(nodes, shards, len(shards))
	for i, slot := range slots {
		if slot != shards[i].Slot && (i >= listed || shards[i].Node != "") {
			return nil, false
		}
	}
	return slots[:listed], true
}

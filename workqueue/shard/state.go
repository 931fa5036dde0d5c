package shard

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus/kv"
)

// state is a group's records at one revision. It does not change once it is shared.
type state struct {
	rev      kv.Rev        // 0 until it is loaded
	err      error         // why the view cannot be used
	replaced chan struct{} // closed when the view has a newer state

	specRev kv.Rev // 0 if the group does not exist
	specErr error
	count   int
	numbers []string // the names of numbered shards

	defined [pageCount]map[string]definition // by page, so that a change copies few of them
	members map[string]*member
	pins    map[string]string
	drained map[string]bool
	pages   [pageCount]page

	// stamps change whenever the assignee of a shard in that page may have changed.
	stamps [pageCount]uint64
	// fleetStamp changes with every record that can affect the placement of shards in any page.
	fleetStamp uint64
}

// lastStamp numbers the states. Unlike revisions, stamps also cover deletions and reloaded views.
var lastStamp atomic.Uint64

// with returns the state after some changes. An entry with revision 0 deletes its key.
func (s *state) with(changes []kv.Entry) *state {
	next, stamp := *s, lastStamp.Add(1)
	next.define(changes, stamp)
	next.members = updated(s.members, memberDir, changes)
	next.pins = updated(s.pins, pinDir, changes)
	next.drained = updated(s.drained, drainDir, changes)
	for _, e := range changes {
		if !strings.HasPrefix(e.Key, planDir) && !strings.HasPrefix(e.Key, shardDir) {
			next.fleetStamp = stamp
		}
		if name, ok := strings.CutPrefix(e.Key, memberDir); ok && next.members[name] != nil {
			next.members[name].joined = e.Created
		} else if number, ok := strings.CutPrefix(e.Key, planDir); ok {
			if i := indexOf(number); i >= 0 && i < pageCount {
				next.pages[i], next.stamps[i] = decodePage(e), stamp
			}
		} else if e.Key == specKey {
			next.specRev = e.Rev
			next.count, next.specErr = decodeSpec(e)
			next.numbers = numbered(next.count)
			for i := range next.stamps {
				next.stamps[i] = stamp
			}
		}
	}
	return &next
}

// define applies the changes of definitions to copies of their pages. An unreadable one counts as deleted.
func (s *state) define(changes []kv.Entry, stamp uint64) {
	for _, e := range changes {
		name, ok := strings.CutPrefix(e.Key, shardDir)
		if !ok || name == "" {
			continue
		}
		i := pageOf(name)
		if s.stamps[i] != stamp {
			s.defined[i], s.stamps[i] = maps.Clone(s.defined[i]), stamp
		}
		if s.defined[i] == nil {
			s.defined[i] = map[string]definition{}
		}
		var d *Definition
		if json.Unmarshal(e.Value, &d) == nil && d != nil {
			s.defined[i][name] = definition{*d, e.Created}
		} else {
			delete(s.defined[i], name)
		}
	}
}

func (s *state) definition(shard string) definition { return s.defined[pageOf(shard)][shard] }

func (s *state) definitions() (n int) {
	for _, page := range s.defined {
		n += len(page)
	}
	return n
}

// updated applies the changes in dir to a copy of records. An unreadable record counts as deleted.
func updated[T any](records map[string]T, dir string, changes []kv.Entry) map[string]T {
	var next map[string]T
	for _, e := range changes {
		name, ok := strings.CutPrefix(e.Key, dir)
		if !ok || name == "" {
			continue
		}
		if next == nil {
			next = make(map[string]T, len(records))
			maps.Copy(next, records)
		}
		var record *T
		if json.Unmarshal(e.Value, &record) == nil && record != nil {
			next[name] = *record
		} else {
			delete(next, name)
		}
	}
	if next == nil {
		return records
	}
	return next
}

func decodeSpec(e kv.Entry) (count int, err error) {
	var s spec
	if e.Rev != 0 && (json.Unmarshal(e.Value, &s) != nil || s.Format != format || s.Count < 0 || s.Count > MaxShards) {
		return 0, invalid("its key %s is from a newer build, or damaged: upgrade this program, or delete the group", specKey)
	}
	return s.Count, nil
}

func numbered(count int) []string {
	names := make([]string, count)
	for i := range names {
		names[i] = strconv.Itoa(i)
	}
	return names
}

// indexOf returns the number that name is the usual form of, or -1.
func indexOf(name string) int {
	i, err := strconv.Atoi(name)
	if err != nil || (name[0] < '1' && name != "0") {
		return -1
	}
	return i
}

// names returns the shards in order. The caller must not modify the slice.
func (s *state) names() []string {
	if s.count > 0 {
		return s.numbers
	}
	names := make([]string, 0, s.definitions())
	for _, page := range s.defined {
		names = slices.AppendSeq(names, maps.Keys(page))
	}
	slices.Sort(names)
	return names
}

func (s *state) has(shard string) bool {
	if s.count > 0 {
		i := indexOf(shard)
		return i >= 0 && i < s.count
	}
	_, ok := s.defined[pageOf(shard)][shard]
	return ok
}

// created tells a named shard from an earlier or later one of that name. It is 0 for a numbered shard.
func (s *state) created(shard string) kv.Rev {
	if s.count > 0 {
		return 0
	}
	return s.definition(shard).created
}

// assignee returns the node that the plan gives a shard to. It may have gone since.
func (s *state) assignee(shard string) string {
	if slot := s.pages[pageOf(shard)].slots[shard]; slot != nil && s.has(shard) {
		return slot.Owner()
	}
	return ""
}

// failures returns how often a shard has failed in a row, as far as its recent owners report that.
func (s *state) failures(shard string) (n int) {
	for _, m := range s.members {
		n = max(n, min(m.Troubles[shard].Failures, maxDoublings))
	}
	return n
}

// planner returns the node that writes the plan: the longest-serving one, if possible of those that stay.
func (s *state) planner() (name string) {
	var best *member
	for n, m := range s.members {
		if best == nil || (best.Leaving && !m.Leaving) || (best.Leaving == m.Leaving && m.joined < best.joined) {
			name, best = n, m
		}
	}
	return name
}

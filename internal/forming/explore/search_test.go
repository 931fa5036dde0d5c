package explore

import (
	"fmt"
	"slices"
	"strings"
)

// attempt offers a step, which nodes take or suffer. A step that changes nothing is dropped.
type attempt func(what string, nodes set, change func(*model))

// successors calls visit with each state that one step leads to. next is valid only during the call.
func (m *model) successors(visit func(what string, nodes set, next *model)) {
	next, offered := new(model), 0
	try := func(what string, nodes set, change func(*model)) {
		*next = *m
		change(next)
		next.normalize()
		if next.world != m.world || next.broken != "" {
			next.checkState()
			offered++
			visit(what, nodes, next)
		}
	}
	m.starts(try)
	urgent := offered
	m.meetings(try)
	if due := offered > urgent; urgent == 0 && (!due || m.late < maxLate) {
		try("5 s pass", 0, func(m *model) { m.late = countIf(m.late, due); m.pass() })
	}
	external := func(cost uint8) attempt {
		return func(what string, nodes set, change func(*model)) {
			try(what, nodes, func(next *model) {
				change(next)
				if next.world == m.world {
					return
				}
				next.spent, next.unwell = next.spent+cost, 0
				for i := range next.in(0).all() {
					next.node[i].waited = 0 // the nodes in sight may have changed
				}
			})
		}
	}
	m.repairs(external(0))
	if int(m.spent) < m.faults {
		m.mishaps(external(1))
	}
}

// edge says how the search has first reached a state: from which one, and by which of its successors.
type edge struct{ from, choice int32 }

// search visits all states of a setup breadth first. It returns their number, and a shortest trace that
// breaks a promise, or "".
func search(s *setup) (states int, trace string) {
	m := newModel(s)
	seen, edges := map[uint64]struct{}{m.hash(): {}}, []edge{{}}
	at := int32(0)
	for level := []world{m.world}; len(level) > 0; {
		var deeper []world
		for _, m.world = range level {
			choice := int32(0)
			m.successors(func(_ string, _ set, next *model) {
				if next.broken != "" && trace == "" {
					trace = replay(s, edges, edge{at, choice})
				}
				hash := next.hash()
				if _, known := seen[hash]; !known {
					seen[hash], edges, deeper = struct{}{}, append(edges, edge{at, choice}), append(deeper, next.world)
				}
				choice++
			})
			at++
			if trace != "" {
				return len(seen), trace
			}
		}
		level = deeper
	}
	return len(seen), ""
}

// replay describes the steps up to last.
func replay(s *setup, edges []edge, last edge) string {
	path := []edge{last}
	for ; last.from != 0; path = append(path, last) {
		last = edges[last.from]
	}
	m := newModel(s)
	lines := []string{fmt.Sprintf("%-48s %v", "at first", &m)}
	for _, e := range slices.Backward(path) {
		from, choice := m, int32(0)
		from.successors(func(what string, nodes set, next *model) {
			choice++
			if choice-1 == e.choice {
				m = *next
				lines = append(lines, fmt.Sprintf("%-48s %v", strings.TrimSpace(nodes.String()+" "+what), next))
			}
		})
	}
	out := "broken promise: " + m.broken
	for len(lines) > 0 {
		same := 1
		for same < len(lines) && lines[same] == lines[0] {
			same++
		}
		out += "\n" + lines[0]
		if same > 1 {
			out += fmt.Sprintf(" (%d times)", same)
		}
		lines = lines[same:]
	}
	return out
}

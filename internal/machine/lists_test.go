package machine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/locktable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func init() {
	queries["summary"] = func(s *script, a args) {
		s.show(&command.Query{Kind: command.QuerySummary, Limit: a.number(a.option("limit", "0"))}, func(b []byte) string {
			var all command.Summary
			require.NoError(s.t, command.Decode(b, &all))
			text := fmt.Sprintf("%d sessions:", all.Sessions)
			for _, one := range all.Nearest {
				text += fmt.Sprintf(" %s %gs", one.Node, float64(one.Left)/1e9)
			}
			for i, n := range all.Names {
				if n.Used+n.Idle == 0 {
					continue
				}
				text += fmt.Sprintf("\n    %s: %d used, %d idle", []string{"locks", "elections", "semaphores"}[i], n.Used, n.Idle)
				for j := range n.First {
					text += "\n      " + usageText(&n.First[j])
				}
			}
			if all.Queues > 0 {
				text += fmt.Sprintf("\n    %d queues", all.Queues)
			}
			for _, q := range all.Busiest {
				text += fmt.Sprintf("\n      %s: %d ready", q.Name, q.Ready)
			}
			return text
		})
	}
}

func usageText(i *command.LockInfo) string {
	var nodes []string
	for _, o := range slices.Concat(i.Holders, i.Waiters) {
		nodes = append(nodes, o.Node)
	}
	u := i.Usage
	seconds := func(ns uint64) string { return fmt.Sprintf("%gs", float64(ns)/1e9) }
	text := fmt.Sprintf("%s: %d hold, %d wait [%s]", i.Name, i.Held, i.Waiting, strings.Join(nodes, " "))
	text += fmt.Sprintf(" holds %d for %s, lost %d, waits %d for %s", u.Holds, seconds(u.Held), u.Lost, u.Waits, seconds(u.Waited))
	return text + fmt.Sprintf(", vacant for %s and now %s", seconds(u.Vacant), seconds(i.Free))
}

// The least of a heap are found without sorting it, and without changing it.
func TestTheFirstOfAHeapAreThoseOfTheSortedList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var h table.Heap[*session]
		all := []*session{}
		for i, d := range rapid.SliceOfN(rapid.Uint64Range(0, 20), 0, 60).Draw(t, "deadlines") {
			all = append(all, &session{Requester: locktable.Requester{Session: table.Session{ID: command.SessionID(i + 1), Deadline: d}}})
			h.Push(all[i])
		}
		slices.SortFunc(all, func(a, b *session) int {
			if a.Less(b) {
				return -1
			}
			return 1
		})
		n := rapid.IntRange(0, 70).Draw(t, "n")
		require.Equal(t, all[:min(n, len(all))], append([]*session{}, h.Smallest(n)...))
	})
}

// What waits for one name may have 10 MiB of labels, and an answer has 4 at most.
func TestAListFitsAMessageWhateverTheLabels(t *testing.T) {
	testsize.Medium(t)
	l := newLoad(t)
	s := l.open(1)[0]
	l.m.sessions.limit.Outstanding = 1 << 20
	label := strings.Repeat("x", command.MaxLabel)
	for seq := uint64(1); seq <= 9_000; seq++ {
		name := fmt.Sprint("m", max(seq, 6_000))
		l.add(command.Cmd{Session: s, Seq: seq, Floor: seq, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceLock, Name: name, Label: label})
	}
	l.apply(l.entry())
	one := l.m.Query(&command.Query{Kind: command.QueryLock, Space: command.SpaceLock, Name: "m6000"})
	var info command.LockInfo
	require.NoError(t, command.Decode(one.Body, &info))
	require.Equal(t, uint64(5_999), info.Waiting)
	require.Less(t, len(info.Waiters), 1_100)
	require.Less(t, len(one.Body), 3<<20)
	require.Less(t, len(l.m.Query(&command.Query{Kind: command.QuerySummary}).Body), 3<<20)
	names, after := 0, ""
	for more := true; more; {
		r := l.m.Query(&command.Query{Kind: command.QueryLocks, Space: command.SpaceLock, After: after})
		require.Less(t, len(r.Body), 3<<20)
		var page command.LockList
		require.NoError(t, command.Decode(r.Body, &page))
		names += len(page.Locks)
		more, after = page.More, page.Locks[len(page.Locks)-1].Name
	}
	require.Equal(t, 3_001, names)
}

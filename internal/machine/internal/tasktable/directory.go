package tasktable

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// listQueues answers QueryQueues.
func (t *Table) listQueues(q *command.Query, now moment) command.Result {
	var names []string
	for name := range t.queues {
		if name > q.After && strings.HasPrefix(name, q.Name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	most := table.MaxPage
	if q.Limit > 0 && q.Limit < table.MaxPage {
		most = int(q.Limit)
	}
	page := command.QueueList{More: len(names) > most}
	names = names[:min(len(names), most)]
	for _, name := range names {
		queue := t.queues[name]
		page.Queues = append(page.Queues, command.QueueEntry{QueueSummary: command.QueueSummary{Name: name, QueueStats: t.queueStats(queue, now)}, CronCount: queue.crons.Len()})
	}
	for _, o := range t.owners {
		from, _ := o.find(q.After)
		for _, w := range o.workers[from:] {
			i, found := slices.BinarySearch(names, w.queue.settings.Queue)
			if i == len(names) {
				break
			}
			if found {
				page.Queues[i].WorkerCount++
				w.addClaims(&page.Queues[i].QueueStats, now)
			}
		}
	}
	return command.Result{Body: command.Encode(&page)}
}

// Busiest returns the queues with the most tasks that are ready, without their workers.
func (t *Table) Busiest(most int, clock uint64, wall int64) []command.QueueSummary {
	now := t.moment(clock, wall)
	var first []command.QueueSummary
	order := func(a, b command.QueueSummary) int {
		return cmp.Or(cmp.Compare(b.Ready, a.Ready), cmp.Compare(a.Name, b.Name))
	}
	for name, q := range t.queues {
		one := command.QueueSummary{Name: name, QueueStats: command.QueueStats{Ready: q.count[command.StateReady]}}
		if len(first) == most && order(first[most-1], one) < 0 {
			continue // before its other figures are looked up: there may be 10 000
		}
		at, _ := slices.BinarySearchFunc(first, one, order)
		first = slices.Insert(first, at, one)[:min(len(first)+1, most)]
	}
	listed := map[*queue]*command.QueueStats{}
	for i := range first {
		q := t.queues[first[i].Name]
		first[i].QueueStats = t.queueStats(q, now)
		listed[q] = &first[i].QueueStats
	}
	for _, o := range t.owners {
		for _, w := range o.workers {
			if s := listed[w.queue]; s != nil {
				w.addClaims(s, now)
			}
		}
	}
	return first
}

// Len returns the number of queues.
func (t *Table) Len() int { return len(t.queues) }

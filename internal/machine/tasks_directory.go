package machine

import (
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
)

// listQueues answers QueryQueues.
func (t *tasks) listQueues(q *command.Query, now moment) command.Result {
	var names []string
	for name := range t.queues {
		if name > q.After && strings.HasPrefix(name, q.Name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	most := listPage
	if q.Limit > 0 && q.Limit < listPage {
		most = int(q.Limit)
	}
	page := command.QueueList{More: len(names) > most}
	names = names[:min(len(names), most)]
	for _, name := range names {
		queue := t.queues[name]
		page.Queues = append(page.Queues, command.QueueEntry{QueueSummary: command.QueueSummary{Name: name, QueueStats: queue.stats(now)}, CronCount: uint64(len(queue.crons))})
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
			}
		}
	}
	return command.Result{Body: command.Encode(&page)}
}

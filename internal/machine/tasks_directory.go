package machine

import (
	"slices"
	"strings"
)

// QueueList is a page of queues, by name.
type QueueList struct {
	Queues []QueueEntry
	More   bool
}

func (m *QueueList) fields(k *coder) { list(k, &m.Queues); k.flag(&m.More) }

// QueueEntry is a queue whose workers and schedules are counted, not listed.
type QueueEntry struct {
	QueueSummary
	WorkerCount, CronCount uint64
}

func (m *QueueEntry) fields(k *coder) {
	k.u64(&m.WorkerCount)
	k.u64(&m.CronCount)
	m.QueueSummary.fields(k)
}

// listQueues answers QueryQueues.
func (t *tasks) listQueues(q *Query, now moment) Result {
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
	page := QueueList{More: len(names) > most}
	names = names[:min(len(names), most)]
	for _, name := range names {
		queue := t.queues[name]
		page.Queues = append(page.Queues, QueueEntry{QueueSummary: QueueSummary{name, queue.stats(now)}, CronCount: uint64(len(queue.crons))})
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
	return Result{Body: Encode(&page)}
}

package main

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/node/internal/inspect"
)

// scanPartWait is the default of --timeout for a part of a count or of a search by text. If few tasks match, a part
// takes over a hundred round trips.
const scanPartWait = 2 * time.Minute

// scanPart reads the next part of a search. It returns how many tasks it has looked at, and whether to continue.
type scanPart func(ctx context.Context) (examined int, more bool, err error)

// scanQueue reads parts until the last, and shows the progress. Each part has --timeout, whose default is wait, and
// the whole has no limit.
func (a *app) scanQueue(ctx context.Context, in *inspect.Inspector, queue, step string, wait time.Duration,
	part scanPart,
) error {
	bar := a.newTaskProgress(step)
	defer bar.end()

	var done, total int
	for first := true; ; first = false {
		reading, cancel := a.boundedBy(ctx, wait)
		examined, more, err := part(reading)
		cancel()
		if err != nil || !more {
			return err
		}

		if first && bar.out != nil {
			total = a.keptTasks(ctx, in, queue)
		}
		done += examined
		bar.set(int64(done), int64(total))
	}
}

// keptTasks returns how many tasks a queue has in any state, or 0 if that cannot be read.
func (a *app) keptTasks(ctx context.Context, in *inspect.Inspector, queue string) int {
	ctx, cancel := a.bounded(ctx)
	defer cancel()

	// Unlike Queue, this does not read the schedules, which may be thousands.
	queues, _ := in.Queues(ctx, queue)
	if len(queues) == 0 || queues[0].Name != queue {
		return 0
	}
	return queues[0].Total()
}

// searchTasks joins pages up to the search's limit, where 0 is none.
func (a *app) searchTasks(ctx context.Context, in *inspect.Inspector, queue string, s inspect.Search) (inspect.Page, error) {
	wait := a.timeout
	if s.Err != "" || s.Payload != "" {
		wait = scanPartWait
	}

	all, limit := inspect.Page{Tasks: []inspect.Task{}}, s.Limit
	err := a.scanQueue(ctx, in, queue, "Searching", wait, func(ctx context.Context) (int, bool, error) {
		s.Limit = limit - len(all.Tasks)
		if limit == 0 {
			s.Limit = inspect.MaxPage
		}
		page, err := in.Tasks(ctx, queue, s)

		all.Tasks = append(all.Tasks, page.Tasks...)
		all.Next, s.From, s.Until = page.Next, page.Next, page.Until
		full := limit > 0 && len(all.Tasks) == limit
		return page.Examined, page.Next != "" && !full, err
	})
	return all, err
}

// tallyTasks counts all tasks that s selects, and their errors.
func (a *app) tallyTasks(ctx context.Context, in *inspect.Inspector, queue string, s inspect.Search) (inspect.Tally, error) {
	return a.tallyWith(ctx, in, queue, s, in.Tally)
}

// countUnsearched counts the tasks of the whole queue that a search by payload misses, because they have none.
func (a *app) countUnsearched(ctx context.Context, in *inspect.Inspector, queue string, s inspect.Search) (int, error) {
	s.From = ""
	all, err := a.tallyWith(ctx, in, queue, s, in.Unsearched)
	return all.Tasks, err
}

func (a *app) noteUnsearched(tasks int) {
	if tasks > 0 {
		a.note("Could not search %s, whose payloads were not kept. To keep those of later tasks, "+
			"set KeepPayloads in the queue's workqueue.Config.", countOf(tasks, "finished task"))
	}
}

// tallyWith adds up all parts of a count.
func (a *app) tallyWith(ctx context.Context, in *inspect.Inspector, queue string, s inspect.Search,
	count inspect.TallyFunc,
) (inspect.Tally, error) {
	var all inspect.Tally
	err := a.scanQueue(ctx, in, queue, "Counting", scanPartWait, func(ctx context.Context) (int, bool, error) {
		part, err := count(ctx, queue, s)
		all.Add(part)
		s.From, s.Until = part.Next, part.Until
		return part.Examined, part.Next != "", err
	})
	return all, err
}

// noteFinishedMatches follows a search by key that names no states, and has listed these tasks. It says how to see
// the finished tasks that have freed the key, if there are any. It fails only if it is interrupted.
func (a *app) noteFinishedMatches(ctx context.Context, in *inspect.Inspector, queue string, s inspect.Search,
	listed []inspect.Task,
) error {
	shown := map[string]bool{}
	for _, t := range listed {
		shown[t.ID] = true
	}

	s.States, s.Payloads, s.Limit = []string{"done", "discarded", "cancelled"}, false, len(listed)+1
	s.PastWindow = true
	finished, _ := a.searchTasks(ctx, in, queue, s)
	for _, t := range finished.Tasks {
		holdsKey := t.FairKey == s.Key || t.UniqueKey == s.Key // so a later page has it
		if !shown[t.ID] && !holdsKey {
			a.note("Finished tasks have had this key too: add --state %s to see them.", allStates)
			break
		}
	}
	return context.Cause(ctx)
}

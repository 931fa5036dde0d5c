package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/command/timing"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue"
)

// Schedules returns all schedules of a queue, or of all queues for "", by queue and name.
func (in *Inspector) Schedules(ctx context.Context, queue string) ([]Schedule, error) {
	if queue != "" {
		return in.schedulesOf(ctx, queue)
	}
	queues, err := in.Queues(ctx, "")
	if err != nil {
		return nil, err
	}
	all := []Schedule{}
	for _, q := range queues {
		if q.Schedules == 0 {
			continue
		}
		some, err := in.schedulesOf(ctx, q.Name)
		if err != nil && !errors.Is(err, workqueue.ErrNoQueue) { // deleted since it was listed
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

func (in *Inspector) schedulesOf(ctx context.Context, queue string) ([]Schedule, error) {
	s, err := in.statsOfExisting(ctx, queue)
	if err != nil {
		return nil, err
	}
	d := QueueDetail{Queue: QueueOf(queue, &s)}
	if d.Crons, err = in.listSchedules(ctx, queue, &s, true); err != nil {
		return nil, fmt.Errorf("queue %s: %w", display.Quote(queue), err)
	}
	in.countFailingRuns(ctx, &d)
	return d.Crons, nil
}

// Schedule returns one schedule, without FailingRuns. The error is [ErrNoSchedule] if the queue has none of that name.
func (in *Inspector) Schedule(ctx context.Context, queue, name string) (Schedule, error) {
	s, err := in.statsOfExisting(ctx, queue)
	if err != nil {
		return Schedule{}, err
	}
	if i := slices.IndexFunc(s.Crons, func(c command.CronState) bool { return c.Name == name }); i >= 0 {
		return scheduleOf(queue, &s.Crons[i], false), nil
	}

	var page command.CronList
	if s.StoredCrons > 0 {
		if page, err = in.read(ctx, ask.StoredScheduleFrom(queue, name)); err != nil {
			return Schedule{}, err
		}
	}
	if len(page.Crons) == 0 || page.Crons[0].Name != name {
		return Schedule{}, ErrNoSchedule
	}
	return scheduleOf(queue, &page.Crons[0], true), nil
}

// statsOfExisting returns the statistics of a queue with its registered schedules.
func (in *Inspector) statsOfExisting(ctx context.Context, queue string) (s command.QueueStats, err error) {
	err = in.withExisting(ctx, queue, func(*workqueue.Queue[rawPayload]) error {
		s, err = in.read(ctx, ask.QueueStats(queue))
		return err
	})
	return s, err
}

// listSchedules returns the registered schedules in s and one or all pages of the stored ones, by name.
func (in *Inspector) listSchedules(ctx context.Context, queue string, s *command.QueueStats, allPages bool) ([]Schedule, error) {
	all := []Schedule{}
	for i := range s.Crons {
		all = append(all, scheduleOf(queue, &s.Crons[i], false))
	}
	for after, more := "", s.StoredCrons > 0; more; {
		page, err := in.read(ctx, ask.StoredSchedules(queue, after))
		if err != nil {
			return nil, err
		}
		for i := range page.Crons {
			all = append(all, scheduleOf(queue, &page.Crons[i], true))
		}
		after, more = page.After, allPages && page.After != ""
	}
	slices.SortStableFunc(all, func(a, b Schedule) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

func scheduleOf(queue string, c *command.CronState, stored bool) Schedule {
	last, next := timing.LastAndNext(c, time.Now())
	s := Schedule{
		Queue: queue, Name: c.Name, Schedule: c.Schedule, Last: time.Unix(0, c.Last).UTC(), LastTick: last.UTC(), NextTick: next.UTC(),
		Paused: c.Paused, Overdue: c.Overdue, Stored: stored, FairKey: c.FairKey,
	}
	if r := &c.LastRun; r.Task != 0 {
		s.LastRun = ScheduleRun{Tick: timeOf(r.Tick), Task: formatID(r.Task), State: r.Outcome()}
	}
	return s
}

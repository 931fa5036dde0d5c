package durable

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command/ask"
)

const cronPoll = 2 * time.Second

// cronWatch wakes the timetables of a node between their ticks when the cluster's record has changed:
// for a resume, a manual run, or an older definition that took over while this node was cut off. It
// costs one read in cronPoll, however many schedules and queues the node has.
type cronWatch struct {
	mu      sync.Mutex // guards what follows
	running bool
	queues  map[*Queue]uint64 // that have timetables, with the cluster's stamp when they were last compared
}

// watchCrons is called after a timetable was added to d.
func (e *Engine) watchCrons(d *Queue) {
	w := &e.cronWatch
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.running {
		w.queues = map[*Queue]uint64{}
		w.running = e.Go(e.pollCrons)
	}
	w.queues[d] = 0
}

// pollCrons returns when the node has no timetable left.
func (e *Engine) pollCrons() {
	for e.Sleep(cronPoll) {
		queues := e.cronWatch.watched()
		if len(queues) == 0 {
			return
		}
		if err := e.compareCrons(queues); errors.Is(err, consensus.ErrDenied) {
			e.Sleep(longNap) // each refusal is logged and counted
		}
	}
}

// watched drops the queues without timetables, and returns the others.
func (w *cronWatch) watched() []*Queue {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.queues, func(d *Queue, _ uint64) bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return len(d.crons) == 0
	})
	w.running = len(w.queues) > 0
	return slices.Collect(maps.Keys(w.queues))
}

// swap sets the stamp of a queue, and returns the one before.
func (w *cronWatch) swap(d *Queue, stamp uint64) (old uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	old, w.queues[d] = w.queues[d], stamp
	return old
}

func (e *Engine) compareCrons(queues []*Queue) error {
	ctx, cancel := e.RequestContext(e.Ctx, answerTime)
	defer cancel()
	stamp, err := e.read(ctx, ask.ScheduleStamp(queues[0].Name))
	if err != nil {
		return err
	}
	for _, d := range queues {
		if e.cronWatch.swap(d, stamp) >= stamp {
			continue
		}
		stats, err := e.read(ctx, ask.QueueStats(d.Name))
		if err != nil {
			e.cronWatch.swap(d, 0)
			return err
		}
		for i := range stats.Crons {
			d.wakeCron(stats.Crons[i].Name, stats.Crons[i].Stamp)
		}
	}
	return nil
}

// wakeCron wakes this node's timetable of that name, unless it has seen the stamp.
func (d *Queue) wakeCron(name string, stamp uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if t := d.crons[name]; t != nil && t.stamp.Load() != stamp {
		t.changed.Notify()
	}
}

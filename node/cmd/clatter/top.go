package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
)

func init() { register(topCommand) }

func topCommand(a *app) *cobra.Command {
	var interval time.Duration
	var count int
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Watch the busiest queues and locks",
		Long: `Watch the quorum, the busiest queues and the most contended locks, with their rates.

A terminal is redrawn in place. Otherwise the frames follow each other, and with
-o json each is one line. Rates begin with the second frame.`,
		GroupID: groupInspect,
		Args:    cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error {
			if interval < 100*time.Millisecond || count < 0 {
				return usageErrorf("use an --interval of 100ms or more, and a --count that is not negative")
			}
			return nil
		},
		RunE: a.observing(func(ctx context.Context, n *node.Node, _ []string) error {
			ticker := time.NewTicker(interval)
			defer ticker.Stop()
			var before *doctor.Survey
			for shown := 1; ; shown++ {
				now, err := a.doctor(n).Survey(ctx)
				if interrupted(ctx) {
					return nil
				}
				if err != nil {
					return err
				}
				err = a.showFrame(newTopFrame(a.conn.cluster, before, now), shown == 1)
				if interrupted(ctx) {
					return nil
				}
				if err != nil || shown == count {
					return err
				}
				before = now
				select {
				case <-ticker.C:
				case <-ctx.Done():
					return nil
				}
			}
		}),
	}
	cmd.Flags().DurationVar(&interval, "interval", time.Second, "time between frames")
	cmd.Flags().IntVarP(&count, "count", "n", 0, "stop after this many frames (default: until interrupted)")
	return cmd
}

// rate is a number per second. It is nil until there are two samples.
type rate = *float64

// topFrame is one refresh of "clatter top".
type topFrame struct {
	Time    time.Time      `json:"time"`
	Status  *clusterStatus `json:"status"` // its state is null
	Stale   bool           `json:"stale"`
	Entries rate           `json:"log_entries_per_second"`
	Queues  []topQueue     `json:"queues"`
	Locks   []topLock      `json:"locks"`
}

type topQueue struct {
	node.QueueReport
	SucceededRate rate `json:"succeeded_per_second"`
	FailedRate    rate `json:"failed_per_second"`
}

type topLock struct {
	lock.Info
	HoldRate rate `json:"holds_per_second"`
}

// newTopFrame computes the rates between two surveys. before may be nil.
func newTopFrame(cluster string, before, now *doctor.Survey) *topFrame {
	f := &topFrame{Time: time.Now(), Status: summarize(now, cluster), Stale: now.State == nil || now.State.Stale, Queues: []topQueue{}, Locks: []topLock{}}
	f.Status.State = nil
	if now.State == nil {
		return f
	}

	var elapsed time.Duration
	perSecond := func(from, to int) rate {
		if elapsed <= 0 || to < from { // as after a restore
			return nil
		}
		return new(float64(to-from) / elapsed.Seconds())
	}

	queues, locks := map[string]node.QueueReport{}, map[string]lock.Usage{}
	if before != nil && before.State != nil && !f.Stale {
		elapsed = now.Taken.Sub(before.Taken)
		if before.Raft.Applied > 0 {
			f.Entries = perSecond(int(before.Raft.Applied), int(now.Raft.Applied))
		}
		for _, q := range before.State.Queues.First {
			queues[q.Name] = q
		}
		for _, l := range before.State.Locks.First {
			locks[l.Name] = l.Usage
		}
	}

	for _, q := range now.State.Queues.First {
		row := topQueue{QueueReport: q}
		if was, known := queues[q.Name]; known {
			row.SucceededRate, row.FailedRate = perSecond(was.Succeeded, q.Succeeded), perSecond(was.Failed, q.Failed)
		}
		f.Queues = append(f.Queues, row)
	}

	for _, l := range now.State.Locks.First {
		row := topLock{Info: l}
		if was, known := locks[l.Name]; known {
			row.HoldRate = perSecond(was.Holds, l.Usage.Holds)
		}
		f.Locks = append(f.Locks, row)
	}
	return f
}

func formatRate(r rate) string {
	if r == nil {
		return ""
	}
	return fmt.Sprintf("%.1f", *r)
}

func meanDuration(sum time.Duration, n int) string {
	if n == 0 {
		return ""
	}
	return shortDuration(sum / time.Duration(n))
}

// tables returns the frame with at most rows rows of queues and of locks.
func (f *topFrame) tables(rows int) []*table {
	head := f.Status.quorumTable()
	head.add("Log entries/s", formatRate(f.Entries))
	queues := newTable("QUEUE", "READY", "RUNNING", "RETRY", "DEAD", "DONE/S", "FAILED/S", "OLDEST")
	for _, q := range f.Queues[:min(rows, len(f.Queues))] {
		name := q.Name
		if q.Paused {
			name += " (paused)"
		}
		queues.add(name, q.Ready, q.Running, q.Retry, q.Dead, formatRate(q.SucceededRate), formatRate(q.FailedRate), q.Oldest)
	}
	locks := newTable("LOCK", "HOLDER", "WAITING", "HOLDS/S", "MEAN HOLD", "MEAN WAIT")
	for _, l := range f.Locks[:min(rows, len(f.Locks))] {
		holder := ""
		if len(l.Holders) > 0 {
			holder = l.Holders[0].Node
		}
		if l.Holding > 1 {
			holder += fmt.Sprintf(" and %d more", l.Holding-1)
		}
		locks.add(l.Name, holder, l.Waiting, formatRate(l.HoldRate), meanDuration(l.Usage.Held, l.Usage.Holds), meanDuration(l.Usage.Waited, l.Usage.Waits))
	}
	queues.empty, locks.empty = "No queues.", "No locks."
	if f.Stale {
		head.add("State", cell{"stale: the figures below may be out of date", yellow})
		queues.empty, locks.empty = "No queues are known.", "No locks are known."
	}
	return []*table{head, queues, locks}
}

func (a *app) showFrame(f *topFrame, first bool) error {
	if a.wantsJSON() {
		return a.printLine(f, "")
	}
	var text strings.Builder
	_, height, terminal := terminalSize(a.stdout)
	if !terminal || os.Getenv("TERM") == "dumb" {
		if !first {
			text.WriteString("\n")
		}
		_ = writeTables(&text, false, f.tables(20)...) // a Builder does not fail
		_, err := io.WriteString(a.stdout, text.String())
		return err
	}
	const otherLines = 14 // the head, blank lines, headings and the cursor's line
	_ = writeTables(&text, a.colored(), f.tables(max((height-otherLines)/2, 1))...)
	// Home, no wrapping of long lines, each line cleared first, and the rest of the screen last.
	_, err := io.WriteString(a.stdout, "\x1b[H\x1b[?7l\x1b[K"+strings.ReplaceAll(text.String(), "\n", "\n\x1b[K")+"\x1b[J\x1b[?7h")
	return err
}

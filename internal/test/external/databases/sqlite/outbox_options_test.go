package sqlite

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

// optionNames returns the exported functions of package workqueue that return a TaskOption.
func optionNames(t *testing.T) (names []string) {
	files, err := filepath.Glob("../../../../../workqueue/*.go")
	require.NoError(t, err)
	declaration := regexp.MustCompile(`\nfunc ([A-Z]\w*).*\) TaskOption \{`)
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range declaration.FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names
}

func TestEveryOptionIsStoredAndActsAsInADirectSubmit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, r := t.Context(), single(t, outbox.Config{})
		group, err := r.Mail.OpenGroup(ctx, "final")
		require.NoError(t, err)
		options := map[string][]workqueue.TaskOption{ // the last of each is under test
			"Affinity":           {workqueue.Affinity(map[string]string{"gpu": "1"}, true)},
			"After":              {workqueue.After(group.ID)},
			"At":                 {workqueue.At(time.Now().Add(time.Hour))},
			"Deadline":           {workqueue.Deadline(time.Now().Add(10 * time.Second))},
			"Debounce":           {workqueue.Debounce("k", time.Hour)},
			"Delay":              {workqueue.Delay(time.Hour)},
			"ExpireAfter":        {workqueue.ExpireAfter(10 * time.Second)},
			"FairKey":            {workqueue.FairKey("k")},
			"InGroup":            {workqueue.InGroup(group)},
			"MaxAttempts":        {workqueue.MaxAttempts(3)},
			"MaxDelay":           {workqueue.Debounce("k", time.Hour), workqueue.MaxDelay(time.Minute)},
			"OrderKey":           {workqueue.OrderKey("k")},
			"Priority":           {workqueue.Priority(7)},
			"Timeout":            {workqueue.Timeout(time.Minute)},
			"Unique":             {workqueue.Unique("k", time.Hour)},
			"UniqueUntilStarted": {workqueue.UniqueUntilStarted("k")},
		}
		tested := []string{"InTx", "OnceKey"} // by other tests
		encoded := func(opts []workqueue.TaskOption) (task []byte) {
			tx := r.Begin(r.Mail, "", opts...)
			require.NoError(t, tx.QueryRow("SELECT task FROM "+r.Config.Table+" ORDER BY id DESC").Scan(&task))
			require.NoError(t, tx.Rollback())
			return task
		}
		for name, opts := range options {
			tested = append(tested, name)
			require.Equal(t, encoded(opts), encoded(opts))
			require.NotEqual(t, encoded(opts[:len(opts)-1]), encoded(opts), "%s is not stored", name)
			for _, payload := range []string{"first", "second"} {
				r.Commit(r.Queue(name, workqueue.Config{}), payload, opts...)
				if _, err := r.Queue("direct "+name, workqueue.Config{}).Submit(ctx, payload, opts...); err != nil {
					require.ErrorIs(t, err, workqueue.ErrDuplicate)
				}
			}
		}
		require.ElementsMatch(t, optionNames(t), tested, "add the new option to this test")

		time.Sleep(30 * time.Second)
		r.Relay()
		r.Flush()
		for name := range options {
			direct, relayed := describe(r, "direct "+name), describe(r, name)
			require.Len(t, relayed, len(direct), name)
			for i := range direct {
				require.WithinDuration(t, direct[i].NextAttempt, relayed[i].NextAttempt, time.Second, name)
				relayed[i].NextAttempt = direct[i].NextAttempt
			}
			require.Equal(t, direct, relayed, name)
		}
	})
}

// describe lists the tasks of a queue, without what differs between any two submits.
func describe(r *outboxsuite.Rig, queue string) (all []workqueue.TaskInfo) {
	for info, err := range r.Queue(queue, workqueue.Config{}).List(r.T.Context(), workqueue.Filter{}) {
		require.NoError(r.T, err)
		info.ID, info.Queue, info.Submitted, info.Finished = "", "", time.Time{}, time.Time{}
		info.Waiting = workqueue.Waiting{Reason: info.Waiting.Reason}
		all = append(all, info)
	}
	return all
}

func TestRowsWithOneOnceKeyMakeOneTask(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := single(t, outbox.Config{})
		for _, payload := range []string{"same", "same", "other"} {
			r.Commit(r.Mail, payload, workqueue.OnceKey("k"))
			r.Commit(r.Mail, "plain")
		}
		r.Relay()
		r.Relay()
		r.Expect("same", "plain", "plain", "plain")
		require.Len(t, r.Parked(), 1)
	})
}

func TestEachTaskKeepsItsTraceContext(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const tasks = 400 // their contexts do not fit one transaction
		trace, seen := strings.Repeat("t", observe.MaxCarry-20), make(chan string, tasks)
		c := nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) {
			cfg.Hooks = []observe.Hooks{{
				Submit: func(ctx context.Context, task observe.Task) (context.Context, func(string, error)) {
					task.Carry["trace"] = trace
					return ctx, nil
				},
				Attempt: func(ctx context.Context, task observe.Task) (context.Context, func(error)) {
					seen <- task.Carry["trace"]
					return ctx, nil
				},
			}}
		}))
		r := outboxsuite.New(t, c.Node(0), inMemory(t), outbox.Config{})
		for range tasks {
			r.Commit(r.Mail, "")
		}
		want := trace
		trace = "of the relay"
		r.Relay()
		r.Flush()
		go func() {
			_ = r.Mail.Handle(t.Context(), func(context.Context, *workqueue.Task[string]) error { return nil }, workqueue.Workers{N: 64})
		}()
		for range tasks {
			require.Equal(t, want, <-seen)
		}
	})
}

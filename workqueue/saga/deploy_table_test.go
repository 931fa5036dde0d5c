package saga_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// What happens to a run with the step "extra" when it meets a worker without that step.
const (
	taken  = "taken"  // the worker takes it at once
	left   = "left"   // the worker leaves it to one that has the step, and takes it after StuckAfter
	needed = "needed" // the worker never takes it, so it is stuck after StuckAfter
)

// deployCell is one combination of the rule in docs/reference/transactions.md.
type deployCell struct {
	deploy, position, fields string
	undo                     bool
}

var (
	deploys = []string{
		"add",                // the worker is the older side of a rolling deploy
		"add, newer is down", // and the newer side is not running
		"add, older starts",  // the worker starts in the middle of that deploy
		"remove", "rename",   // the worker replaces the one that had the step
		"roll back",         // it does so after having run before, too
		"add, run is older", // the other way round: only the worker has the step
	}
	positions = []string{"before", "past", "aborted before", "aborted past", "beyond Final"}

	// The run's fields, compared with the worker's.
	fieldChanges = map[string]func(*testing.T, deployCell, [2]*node.Node) string{
		"same":                  playDeploy[baseState, baseState](baseState{}),
		"fewer":                 playDeploy[baseState, verdictState](baseState{}),
		"more":                  playDeploy[verdictState, baseState](verdictState{Approved: true}),
		"more, zero":            playDeploy[verdictState, baseState](verdictState{}),
		"more, pointer to zero": playDeploy[feeState, baseState](feeState{Fee: new(0)}),
		"more, own encoding":    playDeploy[ownState[verdictState], ownState[baseState]](ownState[verdictState]{}),
		"more, omitted zero":    playDeploy[omittingState, baseState](omittingState{}),
		"same, own encoding":    playDeploy[ownState[baseState], ownState[baseState]](ownState[baseState]{}),
		"fewer, own encoding":   playDeploy[ownState[baseState], ownState[verdictState]](ownState[baseState]{}),
		"renamed":               playDeploy[feeState, verdictState](feeState{Fee: new(1)}),
	}
)

func (c deployCell) want() string {
	var (
		erases     = c.fields == "renamed" || (strings.HasPrefix(c.fields, "more") && c.fields != "more, omitted zero")
		otherWorks = c.deploy == "add" || c.deploy == "add, older starts"
		mayBeOlder = c.deploy == "add, newer is down" && (c.fields == "more" || c.fields == "renamed")
		reversible = c.position == "past" || c.position == "aborted past"
	)
	switch {
	case c.deploy == "add, run is older":
		return taken
	case c.position == "before", reversible && c.undo:
		return needed
	case reversible && (erases || otherWorks), erases && (otherWorks || mayBeOlder):
		return left
	}
	return taken
}

func TestEveryCellOfTheRuleForDeploys(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for fields, play := range fieldChanges {
		t.Run(fields, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := nodetest.New(t, 2)
				var cells sync.WaitGroup
				for _, deploy := range deploys {
					for _, position := range positions {
						for _, undo := range []bool{false, true} {
							c := deployCell{deploy, position, fields, undo}
							cells.Go(func() {
								assert.Equal(t, c.want(), play(t, c, [2]*node.Node{cluster.Node(0), cluster.Node(1)}), "%+v", c)
							})
						}
					}
				}
				cells.Wait()
			})
		})
	}
}

// playDeploy returns a function that brings a run of type Run to a cell's position on one node, offers it to
// a worker of type Worker on the other, and reports what happens.
func playDeploy[Run, Worker any](input Run) func(*testing.T, deployCell, [2]*node.Node) string {
	return func(t *testing.T, c deployCell, nodes [2]*node.Node) string {
		ctx := t.Context()
		runs, workers := "extra", map[string]string{"rename": "renamed", "add, run is older": "extra"}[c.deploy]
		if workers == "extra" {
			runs = ""
		}
		first, second := openProgram[Run](t, nodes[0], c, runs), openProgram[Worker](t, nodes[1], c, workers)

		switch c.deploy {
		case "add", "add, newer is down":
			second.handleFor(ctx, time.Second)
		case "roll back":
			openProgram[Worker](t, nodes[1], c, workers).handleFor(ctx, time.Second)
		}

		// The run stops at the wait that stands for its position.
		assert.NoError(t, first.Start(ctx, "run", input))
		waits := []string{"before", "past", "beyond Final"}
		at := slices.Index(waits, strings.TrimPrefix(c.position, "aborted "))
		for _, wait := range waits[:at] {
			assert.NoError(t, first.Signal(ctx, "run", wait, ""))
		}
		stopFirst := first.handle(ctx)
		defer stopFirst()
		time.Sleep(5 * time.Second)

		if c.deploy == "add" || c.deploy == "add, older starts" {
			stopFirst() // any worker with the step counts, not only the run's last one
			defer first.handle(ctx)()
			assert.NoError(t, first.Start(ctx, busyRun, input)) // it occupies that worker
			time.Sleep(time.Second)
		} else {
			stopFirst()
		}

		defer second.handle(ctx)()
		if strings.HasPrefix(c.position, "aborted") {
			assert.NoError(t, first.Abort(ctx, "run", ""))
		} else {
			for _, wait := range waits[at:] {
				assert.NoError(t, first.Signal(ctx, "run", wait, ""))
			}
		}
		return observeDeploy(ctx, saga.Inspect(nodes[0]), fmt.Sprint(c))
	}
}

// observeDeploy looks at a run after a second, shortly before StuckAfter, and after it.
func observeDeploy(ctx context.Context, in *saga.Inspector, name string) string {
	seen := ""
	for _, pause := range []time.Duration{time.Second, 55 * time.Second, 15 * time.Second} {
		time.Sleep(pause)
		switch run, err := in.Run(ctx, name, "run"); {
		case err != nil:
			return err.Error()
		case run.Status == saga.Done, run.Status == saga.Undone:
			seen += "finished "
		case run.Status == saga.Stuck:
			seen += "stuck "
		default:
			seen += "waiting "
		}
	}

	for outcome, pattern := range map[string]string{taken: "finished finished finished ", left: "waiting waiting finished ", needed: "waiting waiting stuck "} {
		if seen == pattern {
			return outcome
		}
	}
	return seen
}

const busyRun = "busy"

// program is one version of a saga. The first step of busyRun never ends.
type program[T any] struct{ *saga.Saga[T] }

func openProgram[T any](t *testing.T, n *node.Node, c deployCell, extra string) program[T] {
	begin := func(ctx context.Context, call saga.Call, _ *T) error {
		if strings.Contains(call.Key, "/"+busyRun+"/") {
			<-ctx.Done()
		}
		return ctx.Err()
	}
	steps := []saga.Step[T]{
		{Name: "begin", Do: begin, Undo: nothing[T], Timeout: time.Hour},
		{Name: "before", Signal: saga.SignalRequired},
		{Name: "past", Signal: saga.SignalRequired},
		{Name: "final", Do: nothing[T], Final: true},
		{Name: "beyond Final", Signal: saga.SignalRequired},
	}
	if extra != "" {
		step := saga.Step[T]{Name: extra, Do: nothing[T]}
		if c.undo {
			step.Undo = nothing[T]
		}
		steps = slices.Insert(steps, 2, step)
	}

	s, err := saga.Open(n, fmt.Sprint(c), saga.Config{StuckAfter: time.Minute}, steps...)
	assert.NoError(t, err)
	return program[T]{s}
}

func (p program[T]) handle(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = p.Handle(ctx, workqueue.Workers{N: 1, Drain: time.Second}) })
	return func() {
		cancel()
		running.Wait()
	}
}

func (p program[T]) handleFor(ctx context.Context, d time.Duration) {
	defer p.handle(ctx)()
	time.Sleep(d)
}

type (
	baseState    struct{ Item string }
	verdictState struct {
		Item     string
		Approved bool
	}
	feeState struct {
		Item string
		Fee  *int
	}
	omittingState struct {
		Item     string
		Approved bool `msgpack:",omitempty"`
	}
)

type ownState[T any] struct{ fields T }

func (s ownState[T]) MarshalBinary() ([]byte, error)  { return json.Marshal(s.fields) }
func (s *ownState[T]) UnmarshalBinary(b []byte) error { return json.Unmarshal(b, &s.fields) }

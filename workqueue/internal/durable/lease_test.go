package durable

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// slowListener is a session that calls meanwhile just before its listener is registered.
type slowListener struct {
	quietSession
	meanwhile func()
}

func (s slowListener) Events(func(command.Event)) { s.meanwhile() }

func TestNoQueueAsksForTasksBeforeItsSessionHasAListener(t *testing.T) {
	e := testEngine(t)
	l := &claimLease{engine: e, running: true}
	d := &Queue{Executor: executor.New(e.Env, "jobs", executor.Options{}), engine: e, lease: l}
	l.queues = append(l.queues, d)
	l.bind(slowListener{quietSession{ctx: t.Context()}, func() {
		l.join(d)
		require.Nil(t, d.holding())
	}})
	require.NotNil(t, d.holding())
}

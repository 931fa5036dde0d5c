package modeltest

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

// capped reports whether a MaxReadyPerKey applies to x.
func (x *task) capped() bool {
	return x.fair != "" && limited(x.queue.overrides.MaxReadyPerKey, x.queue.config.MaxReadyPerKey)
}

// checkMaxReadyPerKey follows the submit of x, and counts as checkMaxReady does. Duplicates pass a full key.
func (c *call) checkMaxReadyPerKey(x *task) {
	if x.id == "" || !x.capped() {
		return
	}
	all, fresh := c.list(c.handle, workqueue.Filter{}), 0
	for _, y := range c.tasks {
		if info := all[y.id]; y.fair == x.fair && unfinished(info.State) && info.State != "running" && !y.started {
			fresh++
		}
	}
	c.check(fresh <= cmp.Or(c.queue.overrides.MaxReadyPerKey, c.queue.config.MaxReadyPerKey), "MaxReadyPerKey", x, fresh)
}

// controlKey takes a fair key from its first override to its deletion, in a queue of its own.
// It is no action because it waits for ticks, and no handler starts during a call.
func (m *model) controlKey() {
	const key = "tenant"
	defer m.lock()()
	ctx, cancel := m.callContext()
	defer cancel()
	h, err := workqueue.Open[int](m.cluster.Node(m.IntN(m.plan.nodes)), "keys", workqueue.Config{})
	require.NoError(m.t, err)
	keyStats := func() workqueue.KeyStats {
		s, err := h.KeyStats(ctx, key)
		require.NoError(m.t, err)
		return s
	}

	own, fair, until := workqueue.Overrides{MaxReadyPerKey: 2}, workqueue.FairKey(key), time.Now().Add(time.Hour)
	require.NoError(m.t, h.PauseKey(ctx, key, time.Hour))
	require.NoError(m.t, h.OverrideKey(ctx, key, own))
	first, err := h.Submit(ctx, 1, fair)
	require.NoError(m.t, err)
	require.NoError(m.t, h.PutCron(ctx, scheduleName, workqueue.Every(tickEvery), 2, workqueue.RunOnce, fair))

	waiting, stop := context.WithTimeout(ctx, 5*tickEvery/2)
	defer stop()
	_, err = h.Reserve(waiting, timeout)
	m.check(errors.Is(err, context.DeadlineExceeded), "the pause of a key holds", nil, err)
	s := keyStats()
	m.check(s.Unstarted == own.MaxReadyPerKey, "a stored schedule submits ticks until its key is full", nil, s)
	m.check(s.Overrides == own && s.PausedUntil.After(until.Add(-time.Second)), "KeyStats has the override and the pause", nil, s)
	_, err = h.Submit(ctx, 3, fair)
	m.check(errors.Is(err, workqueue.ErrFull), "OverrideKey limits its key", nil, err)

	require.NoError(m.t, h.ResumeKey(ctx, key))
	r, err := h.Reserve(ctx, timeout)
	require.NoError(m.t, err, "ResumeKey ends the pause")
	m.check(r.ID == first, "a resumed key starts with its oldest task", nil, r.ID, first)
	require.NoError(m.t, r.Ack(ctx))

	require.NoError(m.t, h.PauseKey(ctx, key, time.Hour))
	require.NoError(m.t, h.DeleteKey(ctx, key))
	crons, err := h.Crons(ctx)
	require.NoError(m.t, err)
	s, left := keyStats(), m.list(h, workqueue.Filter{})
	m.check(s == workqueue.KeyStats{} && len(left)+len(crons) == 0, "DeleteKey leaves nothing", nil, s, left, crons)
}

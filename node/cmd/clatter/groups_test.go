package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue"
)

func TestGroupsAreListedAndClosed(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	q, err := workqueue.Open[int](c.node(t), "imports", workqueue.Config{})
	require.NoError(t, err)
	g, err := q.OpenGroup(t.Context(), 0)
	require.NoError(t, err)
	member, err := q.Submit(t.Context(), 1, workqueue.InGroup(g), workqueue.Delay(time.Hour))
	require.NoError(t, err)
	id := string(g.ID)
	require.Regexp(t, id+` +open +1 +1 +0`, c.ok(t, "groups", "list", "imports"))
	require.Regexp(t, `^ID.*\n`+string(member)+` .*\n$`, c.ok(t, "tasks", "list", "imports", "--group", id))
	c.fails(t, exitNotFound, "groups", "close", "imports", string(member), "--yes")
	c.ok(t, "groups", "close", "imports", id, "--yes")
	require.Contains(t, c.ok(t, "tasks", "show", "imports", id), "members of its group: 0 of 1 ended")
}

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

func TestAnEmptyArgumentSelectsNothing(t *testing.T) {
	t.Parallel()
	c := shared(t)
	for _, command := range []string{
		"kv ls", "kv watch", "locks list", "elections list", "counters list", "limiters list", "queues list", "groups list",
		"schedules list", "sagas list", "twophase", "services",
	} {
		require.Contains(t, c.fails(t, exitUsage, append(strings.Fields(command), "")...), "leave it out", command)
	}
	for _, line := range []string{
		"kv put k --file=", "tasks submit q --file=", "shards show g --node=", "shards show g --state=", "policy check f --site=", "status --cluster=",
	} {
		require.Contains(t, c.fails(t, exitUsage, strings.Fields(line)...), "is empty", line)
	}
}

func TestANewRateOfAQueueDoesNotRaiseAChosenBurst(t *testing.T) {
	t.Parallel()
	c := shared(t)
	q, err := workqueue.Open[int](c.node(t), "small-burst", workqueue.Config{})
	require.NoError(t, err)
	_, err = q.Submit(t.Context(), 1)
	require.NoError(t, err)

	set := []string{"queues", "set", "small-burst", "--rate"}
	c.ok(t, append(set, "3/s")...)
	c.ok(t, append(set, "200/s")...)
	c.ok(t, append(set, "200/s", "--burst", "2")...)
	require.Contains(t, c.fails(t, exitUsage, append(set, "100/s")...), "the burst would rise from 2 to 50")
	c.ok(t, append(set, "10/m")...)
	c.ok(t, append(set, "unlimited")...)
}

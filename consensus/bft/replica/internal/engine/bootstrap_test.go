package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAReplicaWithADraftCharterSignsNothingAndAcceptsTheRightOne(t *testing.T) {
	t.Parallel()
	c := planCluster(t, 4, 0)
	h, draft := c.hosts[0], c.charter.Clone()
	draft.MaxHold = time.Hour
	require.NoError(t, h.launch(draft))

	// One differing replica may be the faulty one, so it stops neither side.
	c.hosts[1].start()
	c.await("both warn", func() bool { return c.log.Count("version 1 of the charter differs") == 2 })
	time.Sleep(3 * followEvery)
	require.NoError(t, h.Err())
	assert.Empty(t, h.Status().Peers)

	h.halt()
	for _, o := range c.hosts[2:] {
		o.start()
	}
	client := c.dial("alice")
	c.grow(client, 2)
	require.NoError(t, h.launch(draft))
	c.await("it stops", func() bool { return h.Err() != nil })
	assert.ErrorIs(t, h.Err(), ErrCharterDiffers)
	require.NoError(t, h.Close())

	h.start()
	c.hosts[1].halt() // so that h's votes are needed
	c.grow(client, 2)
}

func TestANewClusterWithALaterVersionWarnsAndCanBeCorrected(t *testing.T) {
	t.Parallel()
	c := planCluster(t, 4, 0)
	second := c.charter.Clone()
	second.Version = 2
	for _, h := range c.hosts {
		require.NoError(t, h.launch(second))
	}
	c.await("all warn", func() bool { return c.log.Count("a new cluster must begin with version 1") >= len(c.hosts) })
	for _, h := range c.hosts {
		h.halt()
		h.start()
	}
	c.grow(c.dial("alice"), 2)
}

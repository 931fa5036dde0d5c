package workqueue

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestACancelledReservationKeepsItsOrderKeyWhileItsOwnerStops(t *testing.T) {
	const lease = 10 * time.Second
	for name, c := range map[string]struct{ reserved, nackAfter, free time.Duration }{
		"until Nack":           {time.Hour, 3 * time.Second, 3 * time.Second},
		"until its time is up": {5 * time.Second, time.Hour, 5 * time.Second},
		"beyond one Lease":     {time.Hour, 4 * lease, 4 * lease},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
				q, err := Open[load](nodes[0], "jobs", Config{Lease: lease})
				require.NoError(t, err)
				for i := range 2 {
					_, err = q.Submit(t.Context(), load{i}, OrderKey("k"))
					require.NoError(t, err)
				}
				r, err := q.Reserve(t.Context(), c.reserved)
				require.NoError(t, err)
				began := time.Now()
				require.NoError(t, q.Cancel(t.Context(), r.ID, ""))
				<-r.Context().Done()
				require.ErrorIs(t, context.Cause(r.Context()), ErrCancelled)
				defer time.AfterFunc(c.nackAfter, func() { _ = r.Nack(t.Context(), nil) }).Stop() // its error is checked below

				next, err := q.Reserve(t.Context(), time.Minute)
				require.NoError(t, err)
				require.WithinDuration(t, began.Add(c.free), time.Now(), time.Second)
				require.ErrorIs(t, r.Nack(t.Context(), nil), ErrCancelled)
				require.NoError(t, next.Ack(t.Context()))
			})
		})
	}
}

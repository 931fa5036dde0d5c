package main

import (
	"context"
	"fmt"
	"log"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// fill stores keys of 1 MiB, and then sets a limit of 64 MiB. The cluster is full from 41 of them.
func fill(t *testing.T, n *node.Node, keys int) {
	for i := range keys {
		_, err := n.KV("ballast/").Put(t.Context(), fmt.Sprint(i), make([]byte, 1<<20))
		require.NoError(t, err)
	}
	require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitMemoryBytes, 64<<20))
}

func TestTheServiceStartsInAFullClusterAndRegistersItsScheduleLater(t *testing.T) {
	testsize.Large(t)
	for name, test := range map[string]struct{ keys, backlog int }{
		"with a backlog":                 {keys: 42, backlog: 1},
		"a new queue":                    {keys: 42},
		"a new queue beyond the reserve": {keys: 50},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			defer log.SetOutput(log.Writer())
			log.SetOutput(&out)

			synctest.Test(t, func(t *testing.T) {
				n := nodetest.New(t, 1).Node(0)
				for range test.backlog {
					reports, err := openReports(n)
					require.NoError(t, err)
					_, err = reports.Submit(t.Context(), time.Now())
					require.NoError(t, err)
				}
				fill(t, n, test.keys)

				ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second)
				defer cancel()
				var parts sync.WaitGroup
				for _, part := range []func(context.Context, *node.Node) error{schedule, work, lead} {
					parts.Go(func() {
						if err := part(ctx, n); ctx.Err() == nil {
							assert.NoError(t, err)
						}
					})
				}

				time.Sleep(70 * time.Second)
				log.Println("raising the limit")
				require.NoError(t, n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 128<<20))
				parts.Wait()
			})

			full, withRoom, _ := strings.Cut(out.String(), "raising the limit")
			require.Equal(t, 3, strings.Count(full, "the schedule waits for room"), full)
			require.Equal(t, test.backlog, strings.Count(full, "report for"), full)
			require.Contains(t, full, "leading in epoch")
			require.Contains(t, withRoom, "report for")
		})
	}
}

func TestAFullClusterRefusesOnlyANewSchedule(t *testing.T) {
	testsize.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1).Node(0)
		reports, err := openReports(n)
		require.NoError(t, err)
		register := func(name string, every time.Duration) error {
			return reports.Cron(t.Context(), name, workqueue.Every(every), func(tick time.Time) time.Time { return tick }, workqueue.RunOnce)
		}
		require.NoError(t, register("old", time.Hour))

		fill(t, n, 50)
		require.NoError(t, register("old", time.Hour))
		require.NoError(t, register("old", 2*time.Hour))
		require.ErrorIs(t, register("new", time.Hour), workqueue.ErrFull)
	})
}

package main

import (
	"context"
	"log"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
)

func TestThreeInstancesHaveOneLeaderAndWriteOneReportAMinute(t *testing.T) {
	var out strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&out)

	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second)
		defer cancel()

		var parts sync.WaitGroup
		for i := range 3 {
			parts.Go(func() { _ = schedule(ctx, c.Node(i)) })
			parts.Go(func() { _ = work(ctx, c.Node(i)) })
			parts.Go(func() { _ = lead(ctx, c.Node(i)) })
		}
		parts.Wait()
	})

	require.Equal(t, 2, strings.Count(out.String(), "report for"), out.String())
	require.Equal(t, 1, strings.Count(out.String(), "leading in epoch"), out.String())
}

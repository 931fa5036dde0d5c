package main

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func Example() {
	if err := run(); err != nil {
		fmt.Println(err)
	}
	// Output:
	// nyc is out of reach: 3 tasks wait in fra's outbox
	// the sites are connected: nyc ran 3 tasks
	// nyc's lock billing/run is held by fra/a
	// fra may not write nyc's configuration: true
	// fra's mirror has colour=green
	// fra has no search service, and uses search.nyc.example:443 in nyc
}

func TestARepeatedAttemptOfTheRelaySubmitsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mail, err := workqueue.Open[string](nodetest.Single(t), "mail", workqueue.Config{})
		require.NoError(t, err)
		for _, id := range []workqueue.TaskID{"1", "1", "2"} {
			require.NoError(t, relay("fra/", mail)(context.Background(), &workqueue.Task[string]{ID: id, Payload: "same"}))
		}
		stats, err := mail.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, 2, stats.Ready)
	})
}

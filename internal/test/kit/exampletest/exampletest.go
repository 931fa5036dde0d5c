// Package exampletest runs an example that starts its own nodes in fake time.
package exampletest

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/transport/memnet"
)

// Output returns what run writes, which must succeed within two minutes. The nodes that run starts with its context
// share a simulated network.
func Output(t *testing.T, run func(context.Context, io.Writer) error) string {
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // a probe of gossip can outlast Close
		ctx, cancel := context.WithTimeout(seam.With(t.Context(), seam.Env{Listen: memnet.New(1).Listen}), 2*time.Minute)
		defer cancel()

		err := run(ctx, &out)
		require.NoError(t, err, out.String())
	})
	return out.String()
}

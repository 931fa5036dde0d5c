package twophase_test

import (
	"context"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/twophase"
)

func TestAReportHasNoPasswordOfAMalformedURL(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		_, malformed := url.Parse("postgres://ada:hunter2%@db/shop") //nolint:staticcheck // it is meant to be invalid
		r.procs[0].on(func(context.Context, string) error { return malformed })
		defer r.procs[0].recover(t)()
		time.Sleep(time.Minute)

		var stored string
		for e, err := range r.Node(0).KV(twophase.Prefix).Scan(t.Context(), "") {
			require.NoError(t, err)
			stored += string(e.Value)
		}
		require.Contains(t, stored, "cannot be parsed")
		require.NotContains(t, stored, "hunter2")
	})
}

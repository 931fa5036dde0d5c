package twophase

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyTheSameRestartedOrPromotedServerSucceedsAnOrigin(t *testing.T) {
	was := origin{system: 7, database: 5, timeline: 2, started: 100, now: 200}
	for name, tc := range map[string]struct {
		now  origin
		want error
	}{
		"the same":           {origin{7, 5, 2, 100, 300}, nil},
		"restarted":          {origin{7, 5, 2, 250, 300}, nil},
		"a promoted standby": {origin{7, 5, 3, 50, 300}, nil},
		"another server":     {origin{8, 5, 2, 250, 300}, errMismatch},
		"another database":   {origin{7, 6, 2, 100, 300}, errMismatch},
		"a standby":          {origin{7, 5, 0, 250, 300}, errMismatch},
		"a former primary":   {origin{7, 5, 1, 250, 300}, errMismatch},
		"a copy":             {origin{7, 5, 2, 150, 300}, errMismatch},
	} {
		require.ErrorIs(t, tc.now.succeeds(was), tc.want, name)
	}
}

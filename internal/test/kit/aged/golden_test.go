package aged_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/aged"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

func TestTheStateThatEachReleaseWroteIsReadWhole(t *testing.T) {
	testsize.Large(t)
	for v := version.Third; v <= version.Released; v++ {
		t.Run(fmt.Sprint("v", v), func(t *testing.T) {
			state, err := aged.Recorded(v)
			require.NoError(t, err, "record the state of each release; see docs/design/releasing.md")
			requireReadWhole(t, state)
		})
	}
}

package doctor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/operator"
)

func TestSingleRestartsOnSeveralNodesAreOneSeries(t *testing.T) {
	var all operator.Repeats
	for _, own := range []operator.Repeats{
		{Children: 3, FirstAge: 3 * time.Minute, LastAge: 3 * time.Minute},
		{Children: 4, FirstAge: time.Minute, LastAge: time.Minute},
		{},
	} {
		all = joinRepeats(all, own)
	}
	require.Equal(t, operator.Repeats{Children: 7, FirstAge: 3 * time.Minute, LastAge: time.Minute}, all)
}

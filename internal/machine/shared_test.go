package machine

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// One message may be encoded by many at once, as the seats are by all who answer with
// them. It is the race detector that sees an encoder write.
func TestEncodingLeavesTheMessageAlone(t *testing.T) {
	for _, m := range travelling {
		shared := filled(m)
		want := command.Encode(shared)
		var wg sync.WaitGroup
		var got [2][]byte
		for i := range got {
			wg.Go(func() { got[i] = command.Encode(shared) })
		}
		wg.Wait()
		for _, b := range got {
			require.Equal(t, want, b, "%T", m)
		}
		require.Equal(t, filled(m), shared, "%T", m)
	}
}

package sim

import (
	"io"
	"os"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestVotesChangeHandsAndNoPromiseBreaks(t *testing.T) {
	testsize.Large(t)
	var trace io.Writer
	if *seeds == 1 && testing.Verbose() {
		trace = os.Stdout
	}
	sum := spread(t, *seeds, func(t *testing.T, seed uint64) Stats {
		r := runs(t, Config{Seed: seed, Steps: 2 * *steps, Seats: true, Trace: trace})
		require.NoError(t, r.Err, "again with: go test ./consensus/internal/core/sim -run %s -v -sim.seeds=1 -sim.seed=%d -sim.steps=%d", t.Name(), r.Seed, *steps)
		return r.Stats
	})
	t.Logf("%+v", sum)
	if *seeds >= 100 {
		v := reflect.ValueOf(&sum.Seats).Elem()
		counts(v, v, "Seats", func(path string, n, _ reflect.Value) { require.NotZero(t, n.Int(), path) })
	}
}

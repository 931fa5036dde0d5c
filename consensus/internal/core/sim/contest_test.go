package sim

import (
	"flag"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestContestedElectionsBreakNoPromise(t *testing.T) {
	testsize.LargeRaced(t)
	sum := spread(t, *seeds/4, func(t *testing.T, seed uint64) Stats {
		r := runs(t, Config{Seed: seed, Steps: 3 * *steps, Contested: true})
		require.NoError(t, r.Err)
		return r.Stats
	})
	if *seeds >= 100 {
		v := reflect.ValueOf(&sum.Contest).Elem()
		counts(v, v, "Contest", func(path string, n, _ reflect.Value) { require.NotZero(t, n.Int(), path) })
	}
}

var rare = flag.Bool("sim.rare", false, "also search for the mutants that few seeds catch")

// hintSeed is a contested run that produces figure 8 of the Raft paper around a refused vote. About one
// seed in 20,000 does. If schedules change, the test searches on, which takes minutes, and logs a replacement.
const hintSeed = 30877

func TestContestedElectionsCatchACommitHintWithoutATerm(t *testing.T) {
	if !*rare {
		t.Skip("needs -sim.rare; package planted catches the same bug with a fixed schedule")
	}
	for seed := uint64(hintSeed); seed < hintSeed+100_000; seed++ {
		cfg := Config{Seed: seed, Steps: 20_000, Contested: true, mutant: hintWithoutTerm}
		err := runs(t, cfg).Err
		if err == nil {
			continue
		}
		t.Log(err)
		require.Regexp(t, "applies another entry|out of range", err.Error())
		cfg.mutant = sound
		require.NoError(t, runs(t, cfg).Err, "the same seed without the mutant")
		return
	}
	require.Fail(t, "no seed catches the mutant")
}

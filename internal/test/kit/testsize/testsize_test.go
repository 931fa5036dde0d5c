package testsize

import (
	"cmp"
	"flag"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// recorder notes the first skip or failure instead of ending the test.
type recorder struct {
	testing.TB
	outcome string
}

func (r *recorder) Skip(...any)  { r.outcome = cmp.Or(r.outcome, "skips") }
func (r *recorder) Fatal(...any) { r.outcome = cmp.Or(r.outcome, "fails") }

func outcome(t *testing.T, size func(testing.TB)) string {
	r := &recorder{TB: t}
	size(r)
	return cmp.Or(r.outcome, "runs")
}

func setFlag(t *testing.T, name, value string) {
	old := flag.Lookup(name).Value.String()
	require.NoError(t, flag.Set(name, value))
	t.Cleanup(func() { require.NoError(t, flag.Set(name, old)) })
}

func TestFlagsAndEnvironmentChooseTheSize(t *testing.T) {
	for _, c := range []struct{ short, size, run, want string }{
		{"true", "", "", "skips skips skips 1 false"},
		{"true", "all", "TestOne", "skips skips runs 1 false"},
		{"true", "all", "", "skips skips runs 1 false"},
		{"false", "", "", "runs skips skips 1 false"},
		{"false", "", "TestOne", "runs runs runs 1 false"},
		{"false", "1/1", "", "runs runs runs 1 false"},
		{"false", "1/1000", "", "runs skips skips 1 false"},
		{"false", "1/1000", "TestOne", "runs runs runs 1 false"},
		{"false", "all", "", "runs runs runs 1 true"},
		{"false", "long", "", "runs runs runs 100 true"},
		{"false", "lnog", "", "runs fails fails 1 false"},
	} {
		t.Setenv(variable, c.size)
		setFlag(t, "test.short", c.short)
		setFlag(t, "test.run", c.run)
		got := fmt.Sprintf("%s %s %s %d %t", outcome(t, Medium), outcome(t, Large), outcome(t, LargeRaced), Pick(1, 100), All())
		require.Equal(t, c.want, got, "%+v", c)
	}
}

func TestEachLargeTestIsInOnePartWithItsSubtests(t *testing.T) {
	const tests, parts = 700, 7
	sizes := map[int]int{}
	for i := range tests {
		name, found := fmt.Sprint("TestNumber", i), 0
		for part := 1; part <= parts; part++ {
			size := fmt.Sprintf("%d/%d", part, parts)
			in, err := includes(size, name)
			require.NoError(t, err)
			sub, err := includes(size, name+"/case")
			require.NoError(t, err)
			require.Equal(t, in, sub, name)
			if in {
				found++
				sizes[part]++
			}
		}
		require.Equal(t, 1, found, name)
	}
	for part := 1; part <= parts; part++ {
		require.InDelta(t, tests/parts, sizes[part], tests/parts/3)
	}
}

func TestAnUnknownSizeIsRefused(t *testing.T) {
	for _, size := range []string{"1", "ALL", "0/7", "8/7", "1/0", "-1/7", "1/7x", "1/7/2"} {
		_, err := includes(size, "TestAny")
		require.ErrorContains(t, err, "use all, long or a part", size)
	}
}

package testsize

import (
	"flag"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// recorder notes a skip or a failure instead of ending the test.
type recorder struct {
	testing.TB
	outcome string
}

func (r *recorder) Skip(...any)           { r.outcome = "skips" }
func (r *recorder) Fatalf(string, ...any) { r.outcome = "fails" }

func setFlag(t *testing.T, name, value string) {
	old := flag.Lookup(name).Value.String()
	require.NoError(t, flag.Set(name, value))
	t.Cleanup(func() { require.NoError(t, flag.Set(name, old)) })
}

func TestFlagsAndEnvironmentChooseTheSize(t *testing.T) {
	for _, c := range []struct{ short, size, run, want string }{
		{"true", "", "", "skips skips skips 1"},
		{"true", "all", "TestOne", "skips skips runs 1"},
		{"true", "all", "", "skips skips runs 1"},
		{"false", "", "", "runs skips skips 1"},
		{"false", "", "TestOne", "runs runs runs 1"},
		{"false", "all", "", "runs runs runs 1"},
		{"false", "long", "", "runs runs runs 100"},
		{"false", "lnog", "", "runs fails fails 1"},
	} {
		t.Setenv(variable, c.size)
		setFlag(t, "test.short", c.short)
		setFlag(t, "test.run", c.run)
		medium, large, raced := &recorder{t, "runs"}, &recorder{t, "runs"}, &recorder{t, "runs"}
		Medium(medium)
		Large(large)
		LargeRaced(raced)
		require.Equal(t, c.want, fmt.Sprintf("%s %s %s %d", medium.outcome, large.outcome, raced.outcome, Pick(1, 100)), "%+v", c)
	}
}

package scheduler

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

// Otherwise each start examines all waiting workers for each such line, which takes 15 ms with 500 of both.
func TestUnservedLineIsNotExaminedAgain(t *testing.T) {
	s := newScript(t, version.Newest)
	s.submit(args{"render", "needs=gpu"})
	s.wait(args{"w"})
	require.Equal(t, "none", s.start(1))

	s.worker("w").labels = []string{"gpu"} // which only a look at the worker would find
	require.Equal(t, "none", s.start(1))

	s.wait(args{"w", "labels=gpu"})
	require.Equal(t, "render@w", s.start(1))
}

func TestMemoryReturnsToZeroWithTheLastTask(t *testing.T) {
	s := newScript(t, version.Newest)
	s.submit(args{"a", "needs=gpu", "key=k"})
	s.submit(args{"b", "needs=gpu", "key=k"})
	const want = lineMemory + 16 + len("gpu") + TenantMemory
	require.EqualValues(t, want, s.Memory())

	s.end("a")
	require.EqualValues(t, want, s.shared.Memory())

	s.end("b")
	require.Zero(t, s.Memory())
	require.Zero(t, s.shared.Memory())
}

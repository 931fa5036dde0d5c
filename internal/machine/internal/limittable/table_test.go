package limittable

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

func TestARefusedUseMakesNoLimiter(t *testing.T) {
	t.Parallel()
	l := New()
	l.limit = &command.Bounds{Limiters: 1, Buckets: 10}
	a := &table.Step{Shared: &table.Shared{}, Clock: second, Seq: 1}
	one := command.Limit{Tokens: 1, Span: second, Burst: 1}
	require.Equal(t, command.TooMany, l.Take(a, 1, &command.Take{Name: "mistaken", Limit: one, Key: "k", N: 2}).Code)
	require.Equal(t, command.OK, l.Take(a, 1, &command.Take{Name: "meant", Limit: one, Key: "k", N: 1}).Code)
}

// A key that a slow limit had emptied is full soon under a fast one, and forgotten then.
func TestARaisedLimitForgetsItsKeysSooner(t *testing.T) {
	t.Parallel()
	l := New()
	l.limit = &command.Bounds{Limiters: 10, Buckets: 10}
	a := &table.Step{Shared: &table.Shared{}, Clock: second, Seq: 1}
	slow, fast := command.Limit{Tokens: 1, Span: 86_400 * second, Burst: 10}, command.Limit{Tokens: 1000, Span: second, Burst: 10}
	require.Equal(t, command.OK, l.Take(a, 1, &command.Take{Name: "x", Limit: slow, Key: "k", N: 10}).Code)
	require.Equal(t, command.OK, l.Set(a, &command.SetLimit{Name: "x", First: slow, Limit: fast}).Code)
	due, some := l.Next()
	require.True(t, some && due <= 3*second, "%d", due)
	a.Clock = due
	l.Due(a)
	require.Empty(t, l.used)
}

package durable

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// Users store cursors, so this text must be accepted by every later release.
func TestAStoredCursorStaysReadable(t *testing.T) {
	const stored = "1AYCAgICAgICAEKwCkAMyBuFdH2s"
	want := cursor{base: 1, queue: 1 << 60, at: 300, upTo: 400, ever: 50, owed: 6}
	f, err := newFollower("orders", "", []string{"dead"}, nil)
	require.NoError(t, err)
	require.Equal(t, stored, want.text(f.scope))

	f, err = newFollower("orders", stored, []string{"dead"}, nil)
	require.NoError(t, err)
	require.Equal(t, want, f.cursor)
}

func FuzzCursor(f *testing.F) {
	f.Add("1", uint64(0), uint64(0), uint32(0))
	f.Add("1AAAAAAAAAAAAAA", uint64(1<<63), uint64(7), uint32(9))
	f.Fuzz(func(t *testing.T, text string, a, b uint64, scope uint32) {
		if c, ok := parseCursor(text, scope); ok {
			require.Equal(t, text, c.text(scope))
		}

		c := cursor{base: a, queue: b, at: command.Rev(a ^ b), upTo: command.Rev(a + b), ever: a - b, owed: a * b}
		read, ok := parseCursor(c.text(scope), scope)
		require.True(t, ok)
		require.Equal(t, c, read)
		_, ok = parseCursor(c.text(scope), scope+1)
		require.False(t, ok)
	})
}

package soak

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

func TestACallIsUnknownUntilItsWholeResultIsInTheFile(t *testing.T) {
	t.Parallel()
	var h History
	dir := t.TempDir()
	load := func(text string) error {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "n0.1.jsonl"), []byte(text), 0o600))
		return h.Load(dir)
	}
	announced := event.Event{Kind: event.Add, Proc: "n0.1", Seq: 1, Result: event.Unknown}
	returned := event.Event{Kind: event.Add, Proc: "n0.1", Seq: 1, Result: event.OK, N: 1}
	text := fmt.Sprintf("%v\n%v\n", announced, returned)

	require.NoError(t, load(text[:len(text)-5]))
	require.Equal(t, []event.Event{announced}, h.all(event.Add))
	require.NoError(t, load(text))
	require.Equal(t, []event.Event{returned}, h.all(event.Add))
	require.ErrorContains(t, load(text+"garbage\n"), fmt.Sprint("n0.1.jsonl at byte ", len(text)))
}

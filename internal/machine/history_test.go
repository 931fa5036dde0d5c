package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestEventsThatWereForgottenDuringASnapshotAreFreedAfterIt(t *testing.T) {
	m := newTables(t).m
	h := &m.history
	for rev := range command.Rev(8) {
		h.add(command.Event{Kind: command.EventPut, Rev: m.LastRev + 1 + rev, Name: "k", Body: []byte("value")})
	}
	view := m.Freeze()
	h.forgetOldest()
	h.forgetOldest()
	view.Release(pauses(func() {}))
	h.forgetOldest()
	require.Equal(t, make([]command.Event, h.start), h.events[:h.start])
}

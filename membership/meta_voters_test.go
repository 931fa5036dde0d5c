package membership

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheNumberOfVotersIsAppendedToTheMeta(t *testing.T) {
	m := fullMeta
	m.note.BuildLevel = 2
	without := m.append(nil)
	m.note.Voters = 5
	b := m.append(nil)
	require.Equal(t, without, b[:len(without)])
	got, err := decodeMeta(b)
	require.NoError(t, err)
	require.Equal(t, m, got)
}

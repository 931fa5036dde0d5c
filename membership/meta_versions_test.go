package membership

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestVersionsAreAppendedToTheMetaOfTheFirstRelease(t *testing.T) {
	released := fullMeta.append(nil)
	for _, wait := range []time.Duration{10 * time.Minute, -1} {
		m := fullMeta
		m.note.BuildLevel, m.note.Version, m.note.FinalizeAfter = 2, 1, wait
		b := m.append(nil)
		require.Equal(t, released, b[:len(released)])
		require.LessOrEqual(t, len(b)-len(released), 13)
		got, err := decodeMeta(append(b, "of the future"...))
		require.NoError(t, err)
		require.Equal(t, m, got)
	}
}

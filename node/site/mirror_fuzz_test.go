package site

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
)

func FuzzMirrorCursor(f *testing.F) {
	f.Add([]byte(`{"site":"nyc","from":"src/","to":"copy/","rev":7,"synced":true,"heard":"2026-01-02T03:04:05Z","genesis":"9"}`))
	f.Add([]byte(`{"site":"nyc","to":"other/","genesis":"9"}`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, value []byte) {
		c := decodeCursor(kv.Entry{Key: MirrorPrefix + "copy/", Value: value})
		require.Equal(t, "copy/", c.To)
		require.Equal(t, c.malformed == nil, c.Genesis != 0)
		require.False(t, c.Synced && c.Rev == 0)
	})
}

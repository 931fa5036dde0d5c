package main

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func TestAllPicturesBecomeSmallAndTheTornOneIsNamed(t *testing.T) {
	testsize.Medium(t)
	var out bytes.Buffer
	require.NoError(t, run(t.Context(), &out, io.Discard), "%s", &out)
	require.Contains(t, out.String(), "120 thumbnails")
	require.Contains(t, out.String(), "torn.png")
	require.Contains(t, out.String(), "after 1 attempts")
}

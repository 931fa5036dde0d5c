package main

import (
	"context"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/exampletest"
	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func TestAllPicturesBecomeSmallAndTheTornOneIsNamed(t *testing.T) {
	out := exampletest.Output(t, func(ctx context.Context, out io.Writer) error { return run(ctx, out, io.Discard) })
	require.Contains(t, out, "120 thumbnails")
	require.Contains(t, out, "torn.png")
	require.Contains(t, out, "after 1 attempts")
}

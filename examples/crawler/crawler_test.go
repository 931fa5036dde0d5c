package main

import (
	"bytes"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func TestEachPageIsReadOnceAndOneAtATime(t *testing.T) {
	defer http.DefaultClient.CloseIdleConnections()
	var out bytes.Buffer
	require.NoError(t, run(t.Context(), &out), "%s", &out)
	require.Equal(t, "40 pages, 40 requests, 1 at once\n40 pages, 40 requests, 1 at once\n", out.String())
}

package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func TestEachTickIsOneTaskThoughLeadersDie(t *testing.T) {
	testsize.Medium(t)
	var out bytes.Buffer
	require.NoError(t, run(t.Context(), &out), "%s", &out)
	require.Equal(t, "the leader is killed\nthe leader is killed\n21 ticks, one task each\n", out.String())
}

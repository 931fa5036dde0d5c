package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/exampletest"
	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func TestEachTickIsOneTaskThoughLeadersDie(t *testing.T) {
	out := exampletest.Output(t, run)
	require.Equal(t, "the leader is killed\nthe leader is killed\n21 ticks, one task each\n", out)
}

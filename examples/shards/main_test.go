package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/exampletest"
	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func TestShardsFollowAJoinAndADeath(t *testing.T) {
	out := exampletest.Output(t, run)
	require.Regexp(t, `start +\[[abc ]{23}\].*\nd joins +\[.*d.*\].*\nb dies +\[[acd ]{23}\]`, out)
}

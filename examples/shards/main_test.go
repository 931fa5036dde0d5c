package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func TestShardsFollowAJoinAndADeath(t *testing.T) {
	testsize.Medium(t)
	var out bytes.Buffer
	require.NoError(t, run(t.Context(), &out), "%s", &out)
	require.Regexp(t, `start +\[[abc ]{23}\].*\nd joins +\[.*d.*\].*\nb dies +\[[acd ]{23}\]`, out.String())
}

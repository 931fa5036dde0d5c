package main

import (
	"bytes"
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestAnOrderSurvivesItsNodeAndADeclinedOneIsUndone(t *testing.T) {
	testsize.Medium(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var out bytes.Buffer
	require.NoError(t, run(ctx, &out), "%s", &out)
	require.Contains(t, out.String(), "  charge: nothing to do\n")

	// On a slow machine a lease can run out, and then further calls are repeated without an effect.
	effects := regexp.MustCompile(`(?m)^  \w+: (nothing to do|insufficient funds)\n`).ReplaceAllString(out.String(), "")
	require.Equal(t, `order-1 costs 30
  reserve
  charge
  its node is killed before it records the payment
  ship
order-1 is done: parcel for payer
order-2 costs 30
  reserve
  release
order-2 is undone: insufficient funds
stock 4 of 5, revenue 30, balances 70 of 100 and 10 of 10
`, effects)
}

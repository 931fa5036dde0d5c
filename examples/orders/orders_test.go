package main

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/exampletest"
)

func TestAnOrderSurvivesItsNodeAndADeclinedOneIsUndone(t *testing.T) {
	out := exampletest.Output(t, run)
	require.Contains(t, out, "  charge: nothing to do\n")

	// Calls that are repeated after the kill have no effect.
	effects := regexp.MustCompile(`(?m)^  \w+: (nothing to do|insufficient funds)\n`).ReplaceAllString(out, "")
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

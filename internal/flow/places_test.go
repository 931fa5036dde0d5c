package flow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestEachLineKeepsAShareOfThePlaces(t *testing.T) {
	var p Places
	require.True(t, p.Allow(maxPlaces-1, maxPlaces-1, 0))
	require.False(t, p.Allow(maxPlaces, maxPlaces, 0))
	require.True(t, p.Allow(0, maxPlaces, 0))
}

func TestRefusalsTakePlacesAwayForAWhile(t *testing.T) {
	var p Places
	now := time.Minute
	for range 2 * maxPlaces {
		p.Answered(&command.Result{Code: command.WindowFull, Bound: command.BoundAnswers}, now)
	}
	require.True(t, p.Allow(minPlaces-1, minPlaces-1, now))
	require.False(t, p.Allow(minPlaces, minPlaces, now))

	require.True(t, p.Allow(maxPlaces-1, maxPlaces-1, now+lossLasts+1))
}

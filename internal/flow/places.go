package flow

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

const (
	// maxPlaces is three quarters of the answers that the cluster keeps for a session by default. The rest
	// is for the shares of the other lines, for releases and for unknown outcomes.
	maxPlaces = 3072
	minPlaces = 32
	// lineShare is the fraction of the places that each line may use even if other lines have taken all.
	lineShare = 12
	// regainAfter is the number of accepted commands for which one lost place comes back.
	regainAfter = 8
	// lossLasts is the time without a refusal after which all places come back.
	lossLasts = 2 * time.Second
)

// Places limits the number of commands in flight, so that a session's window in the cluster has room for
// their answers. That window may be smaller than expected, because the answers are large or an operator
// has lowered its limit, so each refusal takes a place away. The zero value has all places.
type Places struct {
	lost      int // in units of 1/regainAfter places
	refusedAt time.Duration
}

// Allow reports whether a line that has own of all the commands in flight may send another.
func (p *Places) Allow(own, all int, now time.Duration) bool {
	if now-p.refusedAt > lossLasts {
		p.lost = 0
	}
	places := maxPlaces - p.lost/regainAfter
	return all < places || own < places/lineShare
}

// Answered adjusts the limit after the answer to a command.
func (p *Places) Answered(res *command.Result, now time.Duration) {
	if Crowded(res) {
		p.lost = min(p.lost+regainAfter, (maxPlaces-minPlaces)*regainAfter)
		p.refusedAt = now
	} else if p.lost > 0 {
		p.lost--
	}
}

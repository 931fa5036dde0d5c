package ui

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
)

var historyRanges = map[string]historyRange{"hour": lastHour, "day": lastDay}

type historyView struct {
	series
	Continuous bool `json:"continuous"` // the recording goes on without visitors
}

// history returns the last hour or day of a queue. It reads only the recorder, so it needs no quorum.
func (d *dashboard) history(_ context.Context, r request) (any, error) {
	over, ok := historyRanges[r.Get("range")]
	if !ok {
		return nil, fmt.Errorf(`%w: the range is %s, and must be "hour" or "day"`,
			consensus.ErrInvalid, display.Quote(r.Get("range")))
	}

	// The queue's page has just sampled it. A name without samples must not displace a history.
	key := queueKey(r.Get("name"), r.Get("kind") == "volatile")
	exists := len(d.recorder.charts.queuePoints(key, 1)) > 0
	return historyView{d.recorder.charts.histories.read(key, over, exists), d.cfg.Record}, nil
}

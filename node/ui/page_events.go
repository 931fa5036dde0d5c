package ui

import "context"

const listedEvents = 200

func (d *dashboard) events(_ context.Context, r request) (any, error) {
	return list[event]{Rows: d.recorder.events.find(r.Get("kind"), r.Get("text"), listedEvents)}, nil
}

package outbox

import (
	"context"
	"encoding/json"
	"fmt"
	"time"
)

// Status describes one outbox table.
type Status struct {
	Name  string    `json:"name"`
	Table string    `json:"table"`
	Node  string    `json:"node"` // that has read the table
	At    time.Time `json:"at"`

	Waiting int64     `json:"waiting"`         // committed rows that are not tasks yet
	Oldest  time.Time `json:"oldest,omitzero"` // when the oldest of them was inserted
	Parked  int64     `json:"parked"`

	// Err is Node's last failure, if it had one within the last minute.
	Err string `json:"err,omitempty"`
	// Unreadable means that Node could not read the table, so the counts are from an earlier time.
	Unreadable bool `json:"unreadable,omitempty"`
}

// Status counts the rows of the table now, which reads all that wait or are parked. It needs no quorum.
func (o *Outbox) Status(ctx context.Context) (Status, error) { return o.status(ctx, new(tallies)) }

// status is Status, but takes large counts from earlier ones while those are recent enough.
func (o *Outbox) status(ctx context.Context, counts *tallies) (Status, error) {
	err := counts.waiting.update(ctx, o.table, waiting)
	if err == nil {
		err = counts.parked.update(ctx, o.table, parked)
	}
	s := Status{
		Name: o.name, Table: o.cfg.Table, Node: o.engine.Node, At: time.Now(), Waiting: counts.waiting.rows, Parked: counts.parked.rows,
		Err: o.health.recentFailure(), Unreadable: err != nil,
	}
	if s.Waiting > 0 {
		s.Oldest = time.UnixMilli(counts.waiting.oldest)
	}
	return s, o.failed("count the rows of", err)
}

// Reports returns the last Status of every outbox table of the cluster, and needs no database. A
// report is renewed at least once a minute while a node has the table open, and then kept for a week.
// Large counts are renewed less often: every 10 s for each 10,000 rows.
func Reports(ctx context.Context, h Host) (all []Status, _ error) {
	if err := checkHost(h); err != nil {
		return nil, err
	}
	for e, err := range h.KV(reportDir).Scan(ctx, "") {
		if err != nil {
			return nil, fmt.Errorf("read the reports of outboxes: %w", err)
		}
		var s Status
		if json.Unmarshal(e.Value, &s) == nil { // the next report replaces a damaged one
			all = append(all, s)
		}
	}
	return all, nil
}

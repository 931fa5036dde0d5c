package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/sqltext"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

const (
	lateRow    = time.Minute
	lateReport = 2 * time.Minute
)

func (d *Doctor) readOutboxes(ctx context.Context, e *examination) (err error) {
	e.outboxes, err = outbox.Reports(ctx, d.node)
	return err
}

func (e *examination) checkOutboxes() {
	for _, s := range e.outboxes {
		name, waited := display.Quote(s.Name), s.At.Sub(s.Oldest)
		rows, late := display.Count(int(s.Waiting), "waiting row"), s.Waiting > 0 && waited > lateRow
		switch silent := e.now.Sub(s.At); {
		case silent > lateReport:
			severity := Note
			if s.Waiting > 0 {
				severity = Warning
			}
			e.report(severity, "outbox_unattended",
				"Start a program that opens it and calls Outbox.Run. If the table is retired, this finding ends after a week.",
				"No node has reported on a table of outbox %s for %s. It had %s then.", name, display.Duration(silent), rows)
		case s.Unreadable:
			e.report(Warning, "outbox_unreadable", "Check that database, and the connection to it. Relaying continues by itself.",
				"%s cannot read the table of outbox %s: %s.", display.Name(s.Node), name, sensitive(display.Text(s.Err)))
		case late && s.Err != "":
			e.report(Warning, "outbox_backlog", "Fix that cause, and relaying continues by itself.",
				"Outbox %s has %s, the oldest for %s: %s.", name, rows, display.Duration(waited), sensitive(display.Text(s.Err)))
		case late:
			e.report(Warning, "outbox_backlog", "Check that some node calls Outbox.Run.",
				"Outbox %s has %s, the oldest for %s.", name, rows, display.Duration(waited))
		}

		if s.Parked > 0 {
			if !sqltext.IsTableName(s.Table) { // an operator will paste it
				s.Table = "TABLE"
			}
			action := fmt.Sprintf("Read the errors with 'SELECT id, queue, error FROM %s WHERE batch = -1', "+
				"fix the cause, and retry with 'UPDATE %[1]s SET batch = 0 WHERE batch = -1'.", s.Table)
			e.report(Warning, "outbox_parked", action, "Outbox %s has %s that could not be submitted.", name, display.Count(int(s.Parked), "parked row"))
		}
	}
}

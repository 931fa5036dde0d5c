package doctor

import (
	"context"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// sagaQueues begins the names of the queues that run the steps of sagas.
const sagaQueues = "clatter.saga/"

func (d *Doctor) readSagas(ctx context.Context, e *examination) error {
	for page := (saga.Page{}); ; {
		some, next, err := saga.Inspect(d.node).Sagas(ctx, page)
		e.sagas, page.After = append(e.sagas, some...), next
		if err != nil || next == "" {
			return err
		}
	}
}

func (e *examination) checkSagas() {
	for _, s := range e.sagas {
		if s.Stuck > 0 {
			runs := display.Count(s.Stuck, "stuck run")
			if s.MoreStuck {
				runs = "more than " + runs
			}
			e.reportOn(s.Name, Warning, "saga_stuck",
				"Read the errors with "+Command("sagas list --stuck", s.Name)+", fix the cause, and run "+
					Command("sagas redrive --all", s.Name)+".",
				"Saga %s has %s.", display.Quote(s.Name), runs)
		}
		if s.Active > 0 && s.Workers == 0 {
			e.reportOn(s.Name, Warning, "saga_no_worker", "Start a program that calls Handle for the saga.",
				"Saga %s has %s and no worker.", display.Quote(s.Name), display.Count(s.Active, "active run"))
		}
	}
}
